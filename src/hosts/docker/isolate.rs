//! Rewrites a Compose file into a project that shares no name, port, network or data with any other.
//!
//! Each container becomes a service of its own. Its network namespace belongs to a *holder*, so that its address, its
//! names and its partitions outlast a kill.

pub(super) mod mounts;

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use serde_json::{Map, Value as Data, json};

pub(super) use self::mounts::Volumes;
use super::sidecar;

/// The label of all that belongs to a project of schism. Its value is the project's name.
pub(super) const LABEL: &str = "schism.project";
/// The settings of a service that are those of its network namespace.
const OF_NETWORK: [&str; 8] = [
    "networks",
    "hostname",
    "domainname",
    "dns",
    "dns_search",
    "dns_opt",
    "extra_hosts",
    "mac_address",
];

/// One container of the file.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub(crate) struct Unit {
    /// That of its service, with a number if there are replicas.
    pub name: String,
    pub service: String,
    number: u64,
    /// Whether it has a network namespace of its own, and no service waits for its end.
    pub can_be_node: bool,
    /// Whether it runs in the network namespace of another.
    pub is_guest: bool,
}

/// Where a project's things go.
pub(super) struct Place<'a> {
    pub project: &'a str,
    /// What Compose would call the project.
    pub original: &'a str,
    pub sidecar_image: &'a str,
    /// An empty directory for copies of what is mounted.
    pub copies: &'a Path,
}

pub(super) fn holder(unit: &str) -> String {
    format!("{unit}-schism-network")
}

pub(super) fn services(model: &Data) -> impl Iterator<Item = (&String, &Data)> + Clone {
    model["services"].as_object().into_iter().flatten()
}

fn texts(list: &Data) -> impl Iterator<Item = &str> {
    list.as_array()
        .into_iter()
        .flatten()
        .filter_map(Data::as_str)
}

pub(super) fn units(model: &Data) -> Vec<Unit> {
    let mut units = Vec::new();
    for (name, service) in services(model) {
        let replicas = service["deploy"]["replicas"]
            .as_u64()
            .or(service["scale"].as_u64())
            .unwrap_or(1);
        let is_job = services(model).any(|(_, other)| {
            other["depends_on"][name]["condition"] == "service_completed_successfully"
        });
        let mode = service["network_mode"].as_str().unwrap_or("bridge");
        units.extend((1..=replicas).map(|number| Unit {
            name: if replicas > 1 {
                format!("{name}-{number}")
            } else {
                name.clone()
            },
            service: name.clone(),
            number,
            can_be_node: !is_job && mode == "bridge",
            is_guest: !is_job && mode != "bridge",
        }));
    }
    units
}

/// Refuses what would reach beyond the project.
pub(super) fn check(model: &Data) -> Result<(), String> {
    for (name, service) in services(model) {
        if service["network_mode"] == "host" {
            return Err(format!(
                "the service {name} has network_mode: host, so it shares its ports with this machine and cannot be partitioned; put it on a network"
            ));
        }
        let shared = ["network_mode", "pid", "ipc"]
            .into_iter()
            .filter_map(|key| service[key].as_str());
        let mut foreign = shared
            .chain(texts(&service["volumes_from"]))
            .filter(|text| text.starts_with("container:"));
        if let Some(other) = foreign.next().or(texts(&service["external_links"]).next()) {
            return Err(format!(
                "the service {name} uses {other}, which is outside the file; make that a service"
            ));
        }
        if let Some(endpoint) = published_peer(model, service) {
            return Err(format!(
                "the service {name} reaches {endpoint} through a published port, which a partition cannot cut and another project may own; use the name of that service and its own port"
            ));
        }
    }
    Ok(())
}

/// A `host:port` in the settings of a service that is a published port of the machine.
fn published_peer(model: &Data, service: &Data) -> Option<String> {
    let published = Vec::from_iter(
        services(model)
            .flat_map(|(_, service)| service["ports"].as_array().into_iter().flatten())
            .filter_map(|port| match port {
                Data::String(text) => text.rsplit(':').nth(1).map(str::to_owned),
                port => Some(port.get("published")?.to_string().replace('"', "")),
            }),
    );
    let own = services(model).map(|(name, service)| {
        json!([
            name,
            service["container_name"],
            service["hostname"],
            service["networks"],
            service["links"]
        ])
    });
    let own = Data::from_iter(own).to_string();
    let is_machine = |host: &str| match host.parse::<std::net::Ipv4Addr>() {
        Ok(address) => {
            !address.is_loopback()
                && !address.is_unspecified()
                && !own.contains(&format!("\"{host}\""))
        }
        Err(_) => {
            host.ends_with(".docker.internal")
                || host.ends_with(".containers.internal")
                || service["extra_hosts"]
                    .to_string()
                    .contains(&format!("\"{host}"))
        }
    };
    let mut settings = service["environment"]
        .as_object()
        .cloned()
        .unwrap_or_default();
    // Servers also announce addresses that only clients use.
    settings.retain(|name, _| !name.contains("ADVERTISED_LISTENERS"));
    let settings = json!([
        service["command"],
        service["entrypoint"],
        service["healthcheck"],
        settings
    ])
    .to_string();
    let words = settings.split(|letter: char| !letter.is_alphanumeric() && !"._-".contains(letter));
    let words = Vec::from_iter(words.filter(|word| !word.is_empty()));
    let found = words
        .windows(2)
        .find(|pair| published.iter().any(|port| port == pair[1]) && is_machine(pair[0]))?;
    Some(found.join(":"))
}

/// The file of a project. It makes the copies that the project mounts.
pub(super) fn isolated(model: &Data, volumes: &Volumes, place: &Place<'_>) -> Result<Data, String> {
    let (units, labels) = (units(model), json!({LABEL: place.project}));
    let mut mounts = mounts::Mounts::new(model, volumes, place.copies);
    let mut all = Map::new();
    for unit in &units {
        let mut service = model["services"][&unit.service]
            .as_object()
            .cloned()
            .unwrap_or_default();
        mounts.replace(&unit.service, &mut service)?;
        let names = names_by_network(model, unit, place.original);
        follow_units(&mut service, &units);
        for key in [
            "container_name",
            "ports",
            "expose",
            "scale",
            "links",
            "build",
            "pull_policy",
            "env_file",
        ] {
            service.remove(key);
        }
        if let Some(deploy) = service.get_mut("deploy").and_then(Data::as_object_mut) {
            deploy.remove("replicas");
        }
        // The engine must be able to give its log back.
        service.insert("logging".into(), json!({"driver": "json-file"}));
        service.entry("labels").or_insert(json!({}))[LABEL] = place.project.into();
        if service
            .get("network_mode")
            .is_some_and(|mode| mode == "bridge")
        {
            service.remove("network_mode");
        }
        if !service.contains_key("network_mode") {
            let mut own = networks(&model["services"][&unit.service]);
            for (network, names) in names {
                own[&network]["aliases"] = json!(names);
            }
            service.insert("networks".into(), own.into());
        }
        if unit.can_be_node {
            let mut own = json!({
                "image": place.sidecar_image, "command": sidecar::HOLD, "labels": labels,
                "cap_drop": ["ALL"], "cap_add": ["NET_ADMIN"], "read_only": true, "security_opt": ["no-new-privileges"],
            });
            for (key, value) in OF_NETWORK
                .into_iter()
                .filter_map(|key| Some((key, service.remove(key)?)))
            {
                own[key] = value;
            }
            if let Some(Data::Object(all)) = service.remove("sysctls") {
                let (of_network, others): (Map<_, _>, Map<_, _>) = all
                    .into_iter()
                    .partition(|(name, _)| name.starts_with("net."));
                own["sysctls"] = of_network.into();
                service.insert("sysctls".into(), others.into());
            }
            service.insert(
                "network_mode".into(),
                format!("service:{}", holder(&unit.name)).into(),
            );
            all.insert(holder(&unit.name), own);
        }
        all.insert(unit.name.clone(), service.into());
    }
    let used = all
        .values()
        .flat_map(|service| service["networks"].as_object().into_iter().flatten());
    let networks = Map::from_iter(used.map(|(name, _)| {
        let mut network = model["networks"][name]
            .as_object()
            .cloned()
            .unwrap_or_default();
        network.retain(|key, _| ["ipam", "internal", "enable_ipv6"].contains(&key.as_str()));
        network.insert("labels".into(), labels.clone());
        (name.clone(), network.into())
    }));
    let mut project =
        json!({"services": all, "networks": networks, "volumes": mounts.volumes(&labels)});
    for key in ["configs", "secrets"]
        .into_iter()
        .filter(|key| model[key].is_object())
    {
        project[key] = model[key].clone();
    }
    Ok(project)
}

/// The names by which the others know a container.
fn aliases(model: &Data, unit: &Unit, project: &str) -> Vec<String> {
    let Unit {
        service, number, ..
    } = unit;
    let links = services(model).flat_map(|(_, other)| texts(&other["links"]));
    let linked = links.filter_map(|link| link.strip_prefix(service)?.strip_prefix(':'));
    let own = ["container_name", "hostname"]
        .into_iter()
        .filter_map(|key| model["services"][service][key].as_str());
    let by_compose = [
        service.clone(),
        format!("{project}-{service}-{number}"),
        format!("{project}_{service}_{number}"),
    ];
    Vec::from_iter(
        by_compose
            .into_iter()
            .chain(own.chain(linked).map(str::to_owned)),
    )
}

/// Those of a service, or of the whole file.
pub(super) fn networks(of: &Data) -> Map<String, Data> {
    let named = of["networks"].as_object().filter(|all| !all.is_empty());
    named
        .cloned()
        .unwrap_or_else(|| Map::from_iter([("default".to_owned(), Data::Null)]))
}

/// The names of a container on each of its networks. An engine also resolves each as `NAME.NETWORK`.
pub(super) fn names_by_network(
    model: &Data,
    unit: &Unit,
    project: &str,
) -> BTreeMap<String, Vec<String>> {
    let all = networks(&model["services"][&unit.service])
        .into_iter()
        .map(|(key, own)| {
            let network = &model["networks"][&key];
            let usual = if network["external"] == true {
                key.clone()
            } else {
                format!("{project}_{key}")
            };
            let suffix = network["name"].as_str().unwrap_or(&usual);
            let aliases = texts(&own["aliases"]).map(str::to_owned);
            let plain = BTreeSet::from_iter(aliases.chain(self::aliases(model, unit, project)));
            let qualified = plain.iter().map(|name| format!("{name}.{suffix}"));
            let names = plain.iter().cloned().chain(qualified).collect();
            (key, names)
        });
    all.collect()
}

/// Has what names a service name its containers.
pub(super) fn follow_units(service: &mut Map<String, Data>, units: &[Unit]) {
    let of = |name: &str| Vec::from_iter(units.iter().filter(|unit| unit.service == name));
    let started = json!({"condition": "service_started"});
    let plain = ["links", "depends_on"]
        .into_iter()
        .flat_map(|key| service.get(key).into_iter().flat_map(texts));
    let mut awaited =
        BTreeMap::from_iter(plain.map(|link| (link.split(':').next().unwrap_or(link), &started)));
    awaited.extend(
        service
            .get("depends_on")
            .and_then(Data::as_object)
            .into_iter()
            .flatten()
            .map(|(name, how)| (&**name, how)),
    );
    let awaited = awaited.into_iter().flat_map(|(name, how)| {
        of(name)
            .into_iter()
            .map(move |unit| (unit.name.clone(), how.clone()))
    });
    service.insert("depends_on".into(), Map::from_iter(awaited).into());
    let host = service.get("network_mode").and_then(|mode| {
        of(mode.as_str()?.strip_prefix("service:")?)
            .first()
            .copied()
    });
    if let Some(host) = host.filter(|host| host.can_be_node) {
        service.insert(
            "network_mode".into(),
            format!("service:{}", holder(&host.name)).into(),
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn model(text: &str) -> Data {
        serde_norway::from_str(text).unwrap()
    }

    #[test]
    fn peers_behind_published_ports_are_refused_and_others_are_not() {
        let file = |peer: &str| {
            model(&format!(
                "services: {{a: {{ports: ['2380:2380'], command: 'run --peer {peer}'}}, b: {{networks: {{n: {{ipv4_address: 10.1.0.2}}}}}}}}"
            ))
        };
        for peer in [
            "172.17.0.1:2380",
            "http://host.docker.internal:2380",
            "192.168.1.5 2380",
        ] {
            assert!(
                check(&file(peer))
                    .unwrap_err()
                    .contains("through a published port"),
                "{peer}"
            );
        }
        for peer in [
            "b:2380",
            "0.0.0.0:2380",
            "localhost:2380",
            "10.1.0.2:2380",
            "172.17.0.1:9",
            "--port 2380",
        ] {
            assert_eq!(check(&file(peer)), Ok(()), "{peer}");
        }
    }

    #[test]
    fn a_project_keeps_its_names_and_shares_nothing() {
        let model = model(
            "services:
               db: {image: i, container_name: mine, ports: ['1:1'], dns: [127.0.0.1], networks: {outer: null}, volumes: ['kept:/data:rw']}
               copy: {image: i, deploy: {replicas: 2}, links: ['db:first']}
               job: {image: i, depends_on: {copy: {condition: service_healthy}}}
               last: {image: i, network_mode: 'service:db', depends_on: {job: {condition: service_completed_successfully}}}
networks: {outer: {external: true, name: theirs}}
volumes: {kept: {external: true, name: theirs}}",
        );
        let place = Place {
            project: "p",
            original: "shop",
            sidecar_image: "s",
            copies: Path::new(""),
        };
        let project = isolated(&model, &Volumes::new(), &place).unwrap();
        let services = &project["services"];
        assert!(
            !project.to_string().contains("\"theirs") && !project.to_string().contains("ports"),
            "{project}"
        );
        assert_eq!(
            services[holder("db")]["networks"]["outer"]["aliases"],
            json!([
                "db",
                "first",
                "mine",
                "shop-db-1",
                "shop_db_1",
                "db.theirs",
                "first.theirs",
                "mine.theirs",
                "shop-db-1.theirs",
                "shop_db_1.theirs"
            ])
        );
        assert_eq!(services[holder("db")]["dns"], json!(["127.0.0.1"]));
        assert_eq!(
            services["last"]["network_mode"],
            services["db"]["network_mode"]
        );
        assert_eq!(
            services["job"]["depends_on"]["copy-2"]["condition"],
            "service_healthy"
        );
        let nodes = Vec::from_iter(
            units(&model)
                .into_iter()
                .filter(|unit| unit.can_be_node)
                .map(|unit| unit.name),
        );
        assert_eq!(nodes.len(), 3, "{nodes:?}");
    }
}
