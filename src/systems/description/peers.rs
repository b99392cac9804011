//! How a server finds its peers: in a list of its own form, or on hard-coded ports of `localhost`.

use std::collections::BTreeSet;
use std::sync::LazyLock;

use regex_lite::{Captures, Regex};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::SystemFile;
use crate::suggest;
use crate::systems::clients::template::Target;

const PLACES: [&str; 4] = ["node", "address", "port", "index"];
/// Healing removes the tables that begin with `schism`, and this one must stay.
const TABLE: &str = "table ip localhost_of_schism";

/// The ports of one node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(untagged, expecting = "a port, or a list of ports")]
#[schemars(inline)]
pub(crate) enum Ports {
    One(u16),
    Several(Vec<u16>),
}

impl Ports {
    fn all(&self) -> &[u16] {
        match self {
            Self::One(port) => std::slice::from_ref(port),
            Self::Several(ports) => ports,
        }
    }
}

/// Braces that hold no place stand for themselves, as in JSON.
fn filled(template: &str, index: i64, node: &Target) -> Result<String, String> {
    static PLACE: LazyLock<Regex> =
        LazyLock::new(|| Regex::new(r"\{([a-z]+)([+-][0-9]{1,5})?\}").expect("it is a pattern"));
    let mut mistake = None;
    let text = PLACE.replace_all(template, |found: &Captures<'_>| {
        let added = found
            .get(2)
            .and_then(|number| number.as_str().parse::<i64>().ok());
        match (&found[1], added) {
            ("node", None) => node.name.clone(),
            ("address", None) => node.ip.clone(),
            ("port", _) => (i64::from(node.port) + added.unwrap_or(0)).to_string(),
            ("index", _) => (index + added.unwrap_or(0)).to_string(),
            _ => mistake
                .insert(suggest::unknown(
                    "place of peers",
                    found[0].trim_matches(['{', '}']),
                    PLACES,
                ))
                .clone(),
        }
    });
    mistake.map_or(Ok(text.into_owned()), Err)
}

impl SystemFile {
    /// `$PEERS` and `$OTHERS` of the member at a position.
    pub(crate) fn peer_lists(&self, members: &[Target], own: usize) -> Vec<(&'static str, String)> {
        let Some(template) = &self.peers else {
            return Vec::new();
        };
        let separator = self.peers_separator.as_deref().unwrap_or(",");
        let mut each = Vec::from_iter(
            (1..)
                .zip(members)
                .map(|(index, node)| filled(template, index, node).unwrap_or_default()),
        );
        let all = each.join(separator);
        each.remove(own);
        vec![("PEERS", all), ("OTHERS", each.join(separator))]
    }

    pub(super) fn imply_localhost(&mut self) {
        if let Some(first) = self.localhost.first() {
            self.nodes = self.nodes.or(self.localhost.len().try_into().ok());
            if self.port == 0 {
                self.port = first.all().first().copied().unwrap_or_default();
            }
        }
    }

    pub(super) fn check_peers(&self) -> Result<(), String> {
        filled(
            self.peers.as_deref().unwrap_or_default(),
            1,
            &Target::default(),
        )?;
        let Some(first) = self.localhost.first() else {
            return Ok(());
        };
        let mut taken = BTreeSet::from([0, 22]);
        if let Some(port) = self
            .localhost
            .iter()
            .flat_map(Ports::all)
            .find(|port| !taken.insert(**port))
        {
            return Err(format!(
                "localhost has the port {port}, which is taken; give each node ports of its own"
            ));
        }
        match self
            .localhost
            .iter()
            .all(|ports| ports.all().len() == first.all().len().max(1))
        {
            true => Ok(()),
            false => Err(
                "localhost needs as many ports for each node, as in [[8001, 9001], [8002, 9002]]"
                    .into(),
            ),
        }
    }

    /// Where the node at a position takes clients, if `localhost` says that.
    pub(crate) fn local_port(&self, node: usize) -> Option<u16> {
        if let Some(service) = self.services_in_lab().get(node) {
            return service.port;
        }
        let column = self
            .localhost
            .iter()
            .find_map(|ports| ports.all().iter().position(|port| *port == self.port))?;
        self.localhost.get(node)?.all().get(column).copied()
    }

    /// Input for `nft` that leads the ports of `localhost` to their nodes; without nodes, it removes that. Packets between
    /// nodes have the nodes' addresses, so partitions drop them as any others.
    pub(crate) fn localhost_rules(&self, nodes: &[Target], own: usize) -> String {
        let removal = format!("add {TABLE}\ndelete {TABLE}\n");
        let Some(Target { ip: here, .. }) = nodes.get(own) else {
            return removal;
        };
        let (mut incoming, mut outgoing) = (String::new(), String::new());
        for (at, (ports, node)) in self.localhost.iter().zip(nodes).enumerate() {
            let (from, to) = if at == own {
                (&**here, "127.0.0.1")
            } else {
                ("127.0.0.0/8", &*node.ip)
            };
            for port in ports.all() {
                let rule = format!(
                    "ip daddr {from} meta l4proto {{ tcp, udp }} th dport {port} dnat to {to}\n"
                );
                outgoing += &rule;
                incoming.extend((at == own).then_some(rule));
            }
        }
        format!(
            "{removal}{TABLE} {{\n\
             chain incoming {{ type nat hook prerouting priority -100;\n{incoming}}}\n\
             chain outgoing {{ type nat hook output priority -100;\n{outgoing}}}\n\
             chain sent {{ type nat hook postrouting priority 100;\nip saddr 127.0.0.0/8 oifname != lo snat to {here}\n}}\n}}\n"
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn system(text: &str) -> Result<SystemFile, String> {
        let mut system: SystemFile = crate::settings::read(text).unwrap();
        system.imply_localhost();
        system.check_peers().map(|()| system)
    }

    #[test]
    fn peers_are_listed_in_the_form_of_the_server() {
        let nodes = ["a", "b"].map(|ip| Target {
            name: format!("n{ip}"),
            ip: ip.into(),
            port: 70,
            ..Target::default()
        });
        let system =
            system("peers = '{\"{node}\":{index-1}}@{address}:{port+1}'\npeers-separator = ' '")
                .unwrap();
        let lists = Vec::from_iter(
            system
                .peer_lists(&nodes, 0)
                .into_iter()
                .map(|(_, list)| list),
        );
        assert_eq!(
            lists,
            [r#"{"na":0}@a:71 {"nb":1}@b:71"#, r#"{"nb":1}@b:71"#]
        );
    }

    #[test]
    fn port_chooses_among_the_local_ports() {
        for (port, second) in [("", Some(82)), ("port = 91", Some(92)), ("port = 7", None)] {
            let system = system(&format!("localhost = [[81, 91], [82, 92]]\n{port}")).unwrap();
            assert_eq!((system.nodes, system.local_port(1)), (Some(2), second));
        }
    }

    #[test]
    fn mistakes_are_named() {
        for (text, word) in [
            ("peers = '{adress}'", "`address`"),
            ("localhost = [1, 1]", "is taken"),
            ("localhost = [[1, 2], 3]", "as many"),
            ("localhost = [[]]", "as many"),
        ] {
            assert!(system(text).unwrap_err().contains(word), "{text}");
        }
    }
}
