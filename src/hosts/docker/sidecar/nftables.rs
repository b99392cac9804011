//! Tables of nftables, written over netlink. The numbers are those of the kernel's `nf_tables.h`.

use std::collections::BTreeSet;
use std::io;
use std::net::IpAddr;
use std::os::fd::OwnedFd;

use rustix::net::{AddressFamily, RecvFlags, SendFlags, SocketType, netlink, recv, send, socket};

use super::{Chain, Counters, Packets};

const SUBSYSTEM: u16 = 10;
const BATCH: [u16; 2] = [16, 17];
const NEW_TABLE: u16 = SUBSYSTEM << 8;
const DELETE_TABLE: u16 = NEW_TABLE | 2;
const NEW_CHAIN: u16 = NEW_TABLE | 3;
const NEW_RULE: u16 = NEW_TABLE | 6;
const GET_RULE: u16 = NEW_TABLE | 7;
const ERROR: u16 = 2;
const DONE: u16 = 3;

const REQUEST: u16 = 1;
const DUMP: u16 = 0x300;
const CREATE: u16 = 0x400;
const APPEND: u16 = 0x800;
const NESTED: u16 = 0x8000;

/// The kernel removes such a table with the socket that made it. It knows the flag since 5.12.
const OWNER: u32 = 2;
const INET: u8 = 1;
const REGISTER: u32 = 1;
const EQUAL: u32 = 0;
const UNEQUAL: u32 = 1;
const LESS: u32 = 2;
const META_INTERFACE: u32 = 4;
const LOOPBACK: u32 = 1;
const META_FAMILY: u32 = 15;
const META_PROTOCOL: u32 = 16;
const NETWORK_HEADER: u32 = 1;
const TRANSPORT_HEADER: u32 = 2;
const TCP: u8 = 6;
const UDP: u8 = 17;
/// The flags PSH and ACK, alone and with FIN.
const PUSHES: [u8; 2] = [0x18, 0x19];

type Bytes = Vec<u8>;

fn attribute(kind: u16, value: &[u8]) -> Bytes {
    let length = u16::try_from(value.len() + 4).expect("a rule is short");
    let mut bytes = [&length.to_ne_bytes(), &kind.to_ne_bytes(), value].concat();
    bytes.resize(bytes.len().next_multiple_of(4), 0);
    bytes
}

fn number(kind: u16, value: u32) -> Bytes {
    attribute(kind, &value.to_be_bytes())
}

fn text(kind: u16, value: &str) -> Bytes {
    attribute(kind, format!("{value}\0").as_bytes())
}

fn nested(kind: u16, inner: &[Bytes]) -> Bytes {
    attribute(kind | NESTED, &inner.concat())
}

fn message(kind: u16, flags: u16, attributes: &[Bytes]) -> Bytes {
    let body = attributes.concat();
    let length = u32::try_from(body.len() + 20).expect("a rule is short");
    let header = [
        &length.to_ne_bytes()[..],
        &kind.to_ne_bytes(),
        &(flags | REQUEST).to_ne_bytes(),
        &[0; 8],
    ];
    [
        &header.concat(),
        &[INET, 0][..],
        &SUBSYSTEM.to_be_bytes(),
        &body,
    ]
    .concat()
}

fn expression(name: &str, attributes: &[Bytes]) -> Bytes {
    nested(1, &[text(1, name), nested(2, attributes)])
}

/// Loads a value, and goes on if it compares so.
fn matching(load: Bytes, operator: u32, value: &[u8]) -> Bytes {
    [
        load,
        expression(
            "cmp",
            &[
                number(1, REGISTER),
                number(2, operator),
                nested(3, &[attribute(1, value)]),
            ],
        ),
    ]
    .concat()
}

fn meta(key: u32) -> Bytes {
    expression("meta", &[number(1, REGISTER), number(2, key)])
}

fn payload(header: u32, offset: u32, length: u32) -> Bytes {
    expression(
        "payload",
        &[
            number(1, REGISTER),
            number(2, header),
            number(3, offset),
            number(4, length),
        ],
    )
}

/// The address of the receiver follows that of the sender.
fn peer(address: IpAddr, receives: bool) -> Bytes {
    let next = u32::from(receives);
    let (family, load, octets) = match address {
        IpAddr::V4(address) => (
            2,
            payload(NETWORK_HEADER, 12 + 4 * next, 4),
            address.octets().to_vec(),
        ),
        IpAddr::V6(address) => (
            10,
            payload(NETWORK_HEADER, 8 + 16 * next, 16),
            address.octets().to_vec(),
        ),
    };
    [
        matching(meta(META_FAMILY), EQUAL, &[family]),
        matching(load, EQUAL, &octets),
    ]
    .concat()
}

/// A packet must meet one of these.
fn conditions(packets: &Packets) -> Vec<Bytes> {
    match packets {
        Packets::All => vec![Vec::new()],
        Packets::Except(ports) => {
            let both = |port: &u16| {
                [0, 2].map(|offset| {
                    matching(
                        payload(TRANSPORT_HEADER, offset, 2),
                        UNEQUAL,
                        &port.to_be_bytes(),
                    )
                })
            };
            let others = Vec::from_iter(ports.iter().flat_map(both)).concat();
            [TCP, UDP]
                .map(|protocol| {
                    [
                        matching(meta(META_PROTOCOL), EQUAL, &[protocol]),
                        others.clone(),
                    ]
                    .concat()
                })
                .into()
        }
        Packets::Percent(percent) => {
            let random = expression(
                "numgen",
                &[number(1, REGISTER), number(2, 100), number(3, 1)],
            );
            // The kernel compares bytes. Numbers below 256 have only one, in any byte order.
            vec![matching(
                random,
                LESS,
                &u32::from(u8::try_from(*percent).unwrap_or(100)).to_ne_bytes(),
            )]
        }
    }
}

/// A packet with data meets one of these. The last segment of a write is pushed, and the others have 256 bytes or more.
fn with_data(address: IpAddr) -> Vec<Bytes> {
    let protocol = |number| matching(meta(META_PROTOCOL), EQUAL, &[number]);
    let pushed = PUSHES.map(|flags| {
        let flags = matching(payload(TRANSPORT_HEADER, 13, 1), EQUAL, &[flags]);
        [protocol(TCP), flags].concat()
    });
    let length = payload(NETWORK_HEADER, if address.is_ipv4() { 2 } else { 4 }, 1);
    [pushed, [protocol(UDP), matching(length, UNEQUAL, &[0])]].concat()
}

/// The messages that make a chain at the hook `prerouting`, or `output` for resets.
fn chain(table: &str, chain: &Chain) -> Bytes {
    let hook = nested(
        4,
        &[
            number(1, if chain.resets { 3 } else { 0 }),
            number(2, chain.priority.cast_unsigned()),
        ],
    );
    let mut messages = message(
        NEW_CHAIN,
        CREATE,
        &[
            text(1, table),
            text(3, &chain.name),
            hook,
            text(7, "filter"),
        ],
    );
    let drop = expression(
        "immediate",
        &[number(1, 0), nested(2, &[nested(2, &[number(1, 0)])])],
    );
    // A reset that this host makes has the peer's address, and must arrive.
    let from_outside = match chain.resets {
        true => Vec::new(),
        false => matching(meta(META_INTERFACE), UNEQUAL, &LOOPBACK.to_ne_bytes()),
    };
    for address in BTreeSet::from_iter(&chain.from) {
        let mut all = conditions(&chain.packets);
        if chain.resets {
            // The first is that of TCP.
            all.truncate(1);
        }
        if chain.only_data {
            let both = |data: Bytes| all.iter().map(move |one| [&one[..], &data].concat());
            all = with_data(*address).into_iter().flat_map(both).collect();
        }
        for condition in all {
            let verdict = if chain.drops {
                drop.clone()
            } else if chain.resets {
                expression("reject", &[number(1, 1)])
            } else {
                Vec::new()
            };
            let rule = nested(
                4,
                &[
                    from_outside.clone(),
                    peer(*address, chain.resets),
                    condition,
                    expression("counter", &[]),
                    verdict,
                ],
            );
            messages.extend(message(
                NEW_RULE,
                CREATE | APPEND,
                &[text(1, table), text(2, &chain.name), rule],
            ));
        }
    }
    messages
}

/// The values of the attributes of one kind.
fn find(mut bytes: &[u8], kind: u16) -> impl Iterator<Item = &[u8]> {
    let all = std::iter::from_fn(move || {
        let ([a, b, c, d], _) = bytes.split_first_chunk()?;
        let length = usize::from(u16::from_ne_bytes([*a, *b]));
        let found = (
            u16::from_ne_bytes([*c, *d]) & !NESTED,
            bytes.get(4..length)?,
        );
        bytes = bytes.get(length.next_multiple_of(4)..).unwrap_or_default();
        Some(found)
    });
    all.filter_map(move |(other, value)| (other == kind).then_some(value))
}

/// The chain of a rule, and the packets that it has counted.
fn counted(rule: &[u8]) -> Option<(String, u64)> {
    let counter = find(find(rule, 4).next()?, 1)
        .find(|expression| find(expression, 1).next() == Some(b"counter\0"))?;
    let packets = find(find(counter, 2).next()?, 2).next()?;
    let chain = String::from_utf8_lossy(find(rule, 2).next()?).replace('\0', "");
    Some((chain, u64::from_be_bytes(packets.try_into().ok()?)))
}

/// The tables of this process.
#[derive(Default)]
pub(crate) struct Firewall {
    socket: Option<OwnedFd>,
    tables: BTreeSet<String>,
}

impl Firewall {
    /// Sends messages, and returns the bodies of the responses. The kernel responds before `send` returns, and to
    /// a change only with errors.
    fn exchange(&mut self, messages: &[u8]) -> io::Result<Vec<Bytes>> {
        let socket = match &mut self.socket {
            Some(socket) => socket,
            none => none.insert(socket(
                AddressFamily::NETLINK,
                SocketType::RAW,
                Some(netlink::NETFILTER),
            )?),
        };
        send(&*socket, messages, SendFlags::empty())?;
        let (mut buffer, mut bodies, mut failure) = (vec![0; 1 << 16], Vec::new(), None);
        while let Ok((length, _)) = recv(&*socket, &mut buffer[..], RecvFlags::DONTWAIT) {
            let mut rest = &buffer[..length];
            while let Some((header, _)) = rest.split_first_chunk::<20>() {
                let word = |at: usize| [header[at], header[at + 1], header[at + 2], header[at + 3]];
                let length = (u32::from_ne_bytes(word(0)) as usize).clamp(20, rest.len());
                match u16::from_ne_bytes([header[4], header[5]]) {
                    ERROR => drop(failure.get_or_insert(io::Error::from_raw_os_error(
                        -i32::from_ne_bytes(word(16)),
                    ))),
                    DONE => {}
                    _ => bodies.push(rest[20..length].to_vec()),
                }
                rest = rest.get(length.next_multiple_of(4)..).unwrap_or_default();
            }
        }
        failure.map_or(Ok(bodies), Err)
    }

    pub(crate) fn count(&mut self, table: &str) -> io::Result<Counters> {
        let mut counters = Counters::new();
        if self.tables.contains(table) {
            let rules = self.exchange(&message(GET_RULE, DUMP, &[text(1, table)]))?;
            for (chain, packets) in rules.iter().filter_map(|rule| counted(rule)) {
                *counters.entry(chain).or_default() += packets;
            }
        }
        Ok(counters)
    }

    /// Replaces a table in one transaction; returns the counters of the old one.
    pub(crate) fn replace(&mut self, table: &str, chains: &[Chain]) -> io::Result<Counters> {
        let old = self.count(table)?;
        let batch = |exists: bool, flags| {
            let mut messages = vec![message(BATCH[0], 0, &[])];
            messages.extend(exists.then(|| message(DELETE_TABLE, 0, &[text(1, table)])));
            messages.extend(
                (!chains.is_empty())
                    .then(|| message(NEW_TABLE, CREATE, &[text(1, table), number(2, flags)])),
            );
            messages.extend(chains.iter().map(|one| chain(table, one)).chain([message(
                BATCH[1],
                0,
                &[],
            )]));
            messages.concat()
        };
        let exists = self.tables.contains(table);
        let done = self
            .exchange(&batch(exists, OWNER))
            .or_else(|_| self.exchange(&batch(exists, 0)));
        done.map_err(|error| {
            io::Error::other(format!("the kernel refuses its nftables rules: {error}"))
        })?;
        match chains {
            [] => self.tables.remove(table),
            _ => self.tables.insert(table.to_owned()),
        };
        Ok(old)
    }

    /// An older kernel does not remove the tables by itself.
    pub(crate) fn clear(&mut self) {
        for table in self.tables.clone() {
            drop(self.replace(&table, &[]));
        }
    }
}
