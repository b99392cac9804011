//! Faults that are shell commands, of the user or of schism: one that runs on hosts, one that undoes it, and
//! one that succeeds as long as it is there.
//!
//! All three are kept on the host, which undoes what schism does not undo in time.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use checkers::faults::FaultKind;
use checkers::history::Value;
use workloads::generator::Invocation;

use super::net::removed;
use crate::hosts::footprint::{COMMANDS, CUTS};
use crate::hosts::remote::{Command, quote};
use crate::hosts::{Cluster, DbError, Node};

const TIMEOUT: Duration = Duration::from_secs(30);

/// The names of the three in a trial file.
pub(super) const PARTS: [&str; 3] = ["run", "undo", "proof"];

/// The names of nodes that send packets; none for all.
pub type Senders = Vec<Arc<str>>;

/// What becomes of packets that come from other nodes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Delay {
    /// They take up to so many milliseconds longer.
    pub up_to_ms: u64,
    /// So many percent arrive twice.
    pub again_percent: u64,
    /// So many percent do not wait, and overtake others.
    pub overtake_percent: u64,
    /// From these.
    pub from: Senders,
}

/// The three commands, as shell text.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Commands {
    kind: FaultKind,
    texts: [Arc<str>; 3],
    /// The other nodes that it is about; none for all.
    others: Senders,
}

impl Commands {
    fn new(kind: FaultKind, texts: [&str; 3]) -> Self {
        Self {
            kind,
            texts: texts.map(Arc::from),
            others: Senders::new(),
        }
    }

    pub(super) fn kind(&self) -> FaultKind {
        self.kind
    }

    /// Those of the user, which an order has.
    pub(super) fn of(order: &Invocation) -> Self {
        let part = |name| order.value.get(name).and_then(Value::as_str);
        Self::new(
            FaultKind::Command,
            PARTS.map(|name| part(name).unwrap_or_default()),
        )
    }

    /// They leave no room on the disk where systems keep their data.
    pub(super) fn fill_disk() -> Self {
        const RUN: &str = "mkdir -p /var/lib/schism-full; cd /var/lib/schism-full\n\
             for size in 1G 100M 10M 1M 64K 4K; do n=0\n\
             while fallocate -l $size $size.$n 2>/dev/null; do n=$((n + 1)); done; done";
        const PROOF: &str = "dd if=/dev/zero of=/var/lib/schism-probe bs=64K count=2 2>/dev/null\n\
             said=$?; rm -f /var/lib/schism-probe; [ $said != 0 ]";
        Self::new(
            FaultKind::DiskFull,
            [RUN, "rm -r /var/lib/schism-full", PROOF],
        )
    }

    /// They reset the connections to other nodes, and those that are tried, but for those of SSH, by which other faults
    /// are proven.
    pub(super) fn reset_connections() -> Self {
        const RUN: &str = r#"
rules() {
  for other in $OTHERS; do
    case $other in *:*) family=ip6 ;; *) family=ip ;; esac
    echo "$family $1 $other meta l4proto tcp counter reject with tcp reset"
  done
}
open="tcp dport { $SSH_PORTS } accept; tcp sport { $SSH_PORTS } accept"
nft -f - <<END
table inet schism_reset {
  chain input { type filter hook input priority -10; iif lo accept; $open; $(rules saddr | paste -sd ';'); }
  chain output { type filter hook output priority -10; $open; $(rules daddr | paste -sd ';'); }
}
END"#;
        const PROOF: &str = r#"
nft list table inet schism_reset >/dev/null 2>&1 || exit 1
! timeout 1 bash -c 'exec 3<>/dev/tcp/$0/9' ${OTHERS%% *} 2>/dev/null || exit 1
nft list table inet schism_reset | grep -q 'packets [1-9]'"#;
        let undo = format!("echo '{}' | nft -f -", removed("inet schism_reset"));
        Self::new(FaultKind::Reset, [RUN, &undo, PROOF])
    }

    /// They limit what a node sends to others, in kilobits a second.
    pub(super) fn throttle(kbit_per_s: i64) -> Self {
        const DEVICE: &str =
            "device=$(ip -o route get ${OTHERS%% *} | sed 's|.* dev \\([^ ]*\\).*|\\1|')\n";
        let run = format!(
            "{DEVICE}tc qdisc add dev $device root handle 5c: htb || exit 1\n\
             tc class add dev $device parent 5c: classid 5c:1 htb rate {kbit_per_s}kbit burst 2k || exit 1\n\
             for other in $OTHERS; do\n\
             case $other in *:*) family='ipv6 u32 match ip6' ;; *) family='ip u32 match ip' ;; esac\n\
             tc filter add dev $device parent 5c: protocol $family dst $other flowid 5c:1 || exit 1\n\
             done"
        );
        let undo = format!("{DEVICE}tc qdisc del dev $device root handle 5c:");
        // Something that is sent had to wait.
        let proof = format!(
            "{DEVICE}tc class show dev $device 2>/dev/null | grep -q 5c:1 || exit 1\n\
             bash -c 'for one in $(seq 60); do printf %01000d 0 >/dev/udp/$0/9; done' ${{OTHERS%% *}} 2>/dev/null\n\
             tc -s class show dev $device | grep -q 'overlimits [1-9]'"
        );
        Self::new(FaultKind::Throttle, [&run, &undo, &proof])
    }

    /// They drop what clients send. Addresses from which others may connect are those of the nodes and of the control
    /// machine.
    pub(super) fn shut_clients_out() -> Self {
        const RUN: &str = r#"
rules() {
  for one in $(cat /var/lib/schism/allowed); do
    case " $OTHERS $ADDRESS 127.0.0.1 ::1 " in *" $one "*) continue ;; esac
    case $one in *:*) family=ip6 ;; *) family=ip ;; esac
    echo "$family saddr $one counter drop"
  done
}
nft -f - <<END
table inet schism_clients {
  chain input {
    type filter hook input priority -10; iif lo accept; tcp dport { $SSH_PORTS } accept; tcp sport { $SSH_PORTS } accept
    $(rules)
  }
}
END"#;
        // Clients try it all the time.
        const PROOF: &str = r#"
for try in $(seq 50); do
  rules=$(nft list table inet schism_clients 2>/dev/null) || exit 1
  case $rules in *'packets '[1-9]*) exit 0 ;; esac
  sleep 0.1
done
exit 1"#;
        let undo = format!("echo '{}' | nft -f -", removed("inet schism_clients"));
        Self::new(FaultKind::Unreachable, [RUN, &undo, PROOF])
    }

    /// They hold back what other nodes send, for up to so many milliseconds: few kernels can do it themselves. They
    /// can also send packets twice, and let some overtake others.
    pub(super) fn slow_down(delay: Delay) -> Self {
        let Delay {
            up_to_ms,
            again_percent,
            overtake_percent,
            from,
        } = delay;
        let run = format!(
            r#"
after() {{ sed "s|.* $1 \([^ ]*\).*|\1|"; }}
device=$(ip -o route get ${{OTHERS%% *}} | after dev)
address=$(ip -o link show dev $device | after link/ether)
mtu=$(ip -o link show dev $device | after mtu)
ip link add schism-slow address $address mtu $mtu type veth peer name schism-held mtu $mtu || exit 1
# Answers leave by the other device.
echo 0 2>/dev/null >/proc/sys/net/ipv4/conf/schism-slow/rp_filter
for end in slow held; do ip link set schism-$end up || exit 1; done
cat >slow.pl <<'END'
{}END
index=$(ip -o link show dev schism-held)
perl slow.pl ${{index%%:*}} {up_to_ms} {again_percent} {overtake_percent} </dev/null >slow.log 2>&1 &
echo $! >slow.pid
tries=0
until grep -q ready slow.log; do
  tries=$((tries + 1))
  [ $tries -lt 50 ] || {{ cat slow.log >&2; exit 1; }}
  sleep 0.1
done
rules=$(for other in $OTHERS; do
  case $other in *:*) family=ip6 ;; *) family=ip ;; esac
  echo "$family saddr $other fwd to schism-slow;"
done)
nft -f - <<END
table netdev schism_slow {{
  chain input {{ type filter hook ingress device $device priority 0; $rules }}
  chain held {{ type filter hook ingress device schism-held priority 0; drop; }}
}}
END"#,
            include_str!("slow.pl")
        );
        // A connection takes more than a quarter of the longest time, and yet less than if a packet had been
        // lost. A node that another fault cuts off has no connection.
        let expected = [
            (up_to_ms, "late"),
            (again_percent, "again"),
            (overtake_percent, "overtook"),
        ];
        let expected = expected.into_iter().filter(|(number, _)| *number > 0);
        let expected: Vec<&str> = expected.map(|(_, word)| word).collect();
        let proof = format!(
            r#"
nft list table netdev schism_slow >/dev/null 2>&1 || exit 1
export SSH_PORTS
is_cut_off() {{ nft list table {CUTS} 2>/dev/null | grep -q expires; }}
for word in {expected}; do
  [ $word != late ] || continue
  for try in $(seq 60); do
    grep -q $word slow.log && continue 2
    [ $try -lt 10 ] || ! is_cut_off || continue 2
    for other in $OTHERS; do
      timeout 0.3 bash -c 'exec 3<>/dev/tcp/$0/${{SSH_PORTS%%,*}}; cat <&3' $other >/dev/null 2>&1 &
    done
    sleep 0.1
  done
  exit 1
done
case '{expected}' in late*) ;; *) exit 0 ;; esac
timeout 5 bash -c '
slow() {{
  for try in $(seq 60); do
    begun=${{EPOCHREALTIME/[.,]/}}
    (exec 3<>/dev/tcp/$1/${{SSH_PORTS%%,*}}) 2>/dev/null
    took=$((${{EPOCHREALTIME/[.,]/}} - begun))
    [ $took -lt {} ] || [ $took -gt {} ] || kill 0
  done
}}
for other; do slow $other & done
wait' probe $OTHERS
[ $? = 143 ] || is_cut_off"#,
            up_to_ms * 250,
            up_to_ms * 2000 + 900_000,
            expected = expected.join(" "),
        );
        // It also removes what a run that failed half-way has left.
        let undo = format!(
            "echo '{}' | nft -f -; said=$?\n\
             kill $(cat {COMMANDS}/slow.pid) 2>/dev/null; ip link del schism-slow 2>/dev/null\n\
             [ $said = 0 ] && ! ip link show dev schism-slow >/dev/null 2>&1",
            removed("netdev schism_slow")
        );
        Self {
            others: from,
            ..Self::new(FaultKind::Slow, [&run, &undo, &proof])
        }
    }

    /// Runs it on a node, and makes sure that it is there. After `limit` the host undoes it.
    pub(super) async fn run(
        &self,
        cluster: &Cluster,
        node: usize,
        limit: Duration,
    ) -> Result<String, DbError> {
        let is_meant = |other: &Node| self.others.is_empty() || self.others.contains(&other.name);
        let others = (cluster.nodes.iter().enumerate())
            .filter(|(place, other)| *place != node && is_meant(other));
        let others: Vec<String> = others.map(|(_, other)| other.address.to_string()).collect();
        let ports: BTreeSet<u16> = cluster.nodes.iter().map(|node| node.ssh_port).collect();
        let ports: Vec<String> = ports.iter().map(u16::to_string).collect();
        let node = &cluster.nodes[node];
        let variables = format!(
            "NODE={} ADDRESS={} OTHERS={} SSH_PORTS={}\n",
            quote(&node.name),
            node.address,
            quote(&others.join(" ")),
            ports.join(",")
        );
        let [run, undo, proof] =
            (self.texts.each_ref()).map(|text| quote(&format!("{variables}{text}\n")));
        let name = self.kind.as_str();
        let later = format!(
            "sleep {}; [ -e undo.$0 ] && mv undo.$0 late.$0 && sh late.$0; rm -f late.$0 proof.$0",
            limit.as_secs_f64()
        );
        let script = format!(
            "umask 022; mkdir -p {COMMANDS} && cd {COMMANDS} || exit 1\n\
             id={name}.$$\n\
             printf %s {proof} >proof.$id\n\
             ! sh proof.$id >/dev/null 2>&1 || {{ echo 'its proof succeeds without it' >&2; exit 1; }}\n\
             printf %s {undo} >undo.$id\n\
             setsid sh -c {later} $id </dev/null >/dev/null 2>&1 &\n\
             echo $! >timer.$id\n\
             sh -c {run} >/dev/null || {{ echo 'the command failed' >&2; exit 1; }}\n\
             sh proof.$id >/dev/null || {{ echo 'its proof fails' >&2; exit 1; }}\n",
            later = quote(&later),
        );
        let command = Command::shell(script).timeout(TIMEOUT).as_root();
        node.remote.run(&command).await?;
        Ok(format!("its proof succeeds on {}", node.name))
    }
}

/// Undoes all faults of that kind on a node, and makes sure that they have gone.
pub(super) async fn undo(
    cluster: &Cluster,
    node: usize,
    kind: FaultKind,
) -> Result<String, DbError> {
    let node = &cluster.nodes[node];
    let script = format!(
        "cd {COMMANDS} && set -- undo.{kind}.* && [ -e \"$1\" ] || \
         {{ echo 'it was undone before its time' >&2; exit 1; }}\n\
         for file; do\n\
         number=${{file#undo.}}; kill -- -$(cat timer.$number)\n\
         [ {kind} != command ] || sh proof.$number >/dev/null 2>&1 || early=1\n\
         sh $file >/dev/null || {{ echo 'what undoes it failed' >&2; exit 1; }}\n\
         ! sh proof.$number >/dev/null 2>&1 || {{ echo 'its proof still succeeds' >&2; exit 1; }}\n\
         rm -f *.$number\n\
         done\n\
         [ -z \"$early\" ] || {{ echo 'its proof failed before it was undone' >&2; exit 1; }}\n",
        kind = kind.as_str()
    );
    let command = Command::shell(script).timeout(TIMEOUT).as_root();
    node.remote.run(&command).await?;
    Ok(format!("its proof fails on {}", node.name))
}
