//! Finds what schism does otherwise than `docker compose up`, so that nothing of a Compose file is ignored silently.

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

use serde_json::Value as Data;

use super::{credentials, isolate};
use crate::hosts::containers::Difference;
use crate::hosts::oci;

/// Whether a pattern of `keys.txt` begins with this path. Returns the rest of the pattern.
fn below<'a>(pattern: &'a str, path: &[&str]) -> Option<&'a str> {
    path.iter().try_fold(pattern, |rest, part| {
        let (own, rest) = rest.split_at(rest.find(['.', '=']).unwrap_or(rest.len()));
        (own == "*" || own == *part).then(|| rest.strip_prefix('.').unwrap_or(rest))
    })
}

/// Each pattern of `keys.txt`, and whether it is a difference.
fn patterns() -> impl Iterator<Item = (&'static str, bool)> {
    let (same, named) = include_str!("keys.txt")
        .split_once("[named]")
        .unwrap_or_default();
    [(same, false), (named, true)]
        .into_iter()
        .flat_map(|(text, is_named)| {
            let lines = text.lines().filter(|line| !line.starts_with(['#', '[']));
            lines
                .flat_map(str::split_whitespace)
                .map(move |one| (one, is_named))
        })
}

/// Adds the keys at and below a path that are not followed, each with whether `keys.txt` lists it.
fn unfollowed<'a>(path: &[&'a str], value: &'a Data, found: &mut Vec<(Vec<&'a str>, bool)>) {
    let is_unset = value.is_null()
        || *value == false
        || *value == ""
        || value.as_object().is_some_and(|all| all.is_empty());
    if is_unset || path.len() > 2 && path[path.len() - 1].starts_with("x-") {
        return;
    }
    if let Data::Array(all) = value {
        return all.iter().for_each(|one| unfollowed(path, one, found));
    }
    let rests = Vec::from_iter(
        patterns().filter_map(|(one, is_named)| Some((below(one, path)?, is_named))),
    );
    let fits = |rest: &str| {
        rest.is_empty() || rest.strip_prefix('=').is_some_and(|wanted| value == wanted)
    };
    let has_keys = rests.iter().any(|(rest, _)| !rest.starts_with('='));
    match (rests.iter().find(|(rest, _)| fits(rest)), value) {
        (Some((_, is_named)), _) => found.extend(is_named.then(|| (path.to_vec(), true))),
        (None, Data::Object(all)) if has_keys => {
            for (key, value) in all {
                unfollowed(&[path, &[key]].concat(), value, found);
            }
        }
        // That is the short form of a table.
        (None, _) if has_keys => {}
        (None, _) => found.push((path.to_vec(), false)),
    }
}

/// One sentence for all of these keys, each with those that have it.
fn summary(start: &str, keys: Vec<(String, &str)>) -> Option<Difference> {
    let mut owners = BTreeMap::<String, BTreeSet<&str>>::new();
    for (key, owner) in keys {
        owners.entry(key).or_default().insert(owner);
    }
    let all = owners
        .into_iter()
        .map(|(key, all)| format!("{key} ({})", Vec::from_iter(all).join(", ")));
    let all = Vec::from_iter(all).join(", ");
    (!all.is_empty()).then(|| Difference::new(format!("{start} {all}")))
}

/// The differences in a lab and on an engine alike.
pub(super) fn anywhere(model: &Data) -> Vec<Difference> {
    let (mut found, mut all, mut named) = (Vec::new(), Vec::new(), Vec::new());
    for kind in ["volumes", "networks"] {
        unfollowed(&[kind], &model[kind], &mut found);
    }
    for (path, is_listed) in found.into_iter().filter(|(path, _)| path.len() > 2) {
        let (owner, key) = (path[1], path[2..].join("."));
        if path[0] == "volumes" && !is_listed {
            all.push(Difference {
                text: format!("the volume {owner} has {key}, but schism gave it a plain directory, which may keep data that yours would lose; remove that key to test it so"),
                may_hide_loss: true,
            });
        } else if key != "enable_ipv6" {
            named.push((key, owner));
        }
    }
    all.extend(summary(
        "schism makes its own volumes and networks, without",
        named,
    ));
    all.extend(outside_addresses(model));
    all
}

/// A server may have written the addresses of an earlier `docker compose up` into its mounted configuration.
fn outside_addresses(model: &Data) -> Vec<Difference> {
    let (own, mut all) = (model.to_string(), Vec::new());
    for (file, content) in isolate::mounts::of_user(model)
        .iter()
        .flat_map(|top| credentials::read_all(top))
    {
        let text = String::from_utf8(content).unwrap_or_default();
        let lines = text.lines().filter(|line| {
            !line.trim_start().starts_with(['#', ';', '/', '-'])
                || line.trim_start().starts_with("- ")
        });
        let words = lines
            .flat_map(|line| line.split(|c: char| !c.is_ascii_alphanumeric() && !"./".contains(c)));
        let mut addresses =
            words.filter_map(|word| word.trim_start_matches('/').parse::<Ipv4Addr>().ok());
        if let Some(address) =
            addresses.find(|one| one.is_private() && !own.contains(&format!("\"{one}\"")))
        {
            all.push((address.to_string(), file.display().to_string()));
        }
    }
    let all = all
        .iter()
        .map(|(address, file)| (address.clone(), &**file))
        .collect();
    let found = summary(
        "mounted files name addresses outside of the project, where no service answers:",
        all,
    );
    Vec::from_iter(found)
}

/// The further differences in a lab, or why the project needs an engine. `images` has the configuration of each service's image.
pub(super) fn in_lab(
    model: &Data,
    images: &BTreeMap<String, Data>,
) -> Result<Vec<Difference>, String> {
    let (mut keys, mut networks) = (Vec::new(), BTreeSet::new());
    for (name, service) in isolate::services(model) {
        let mut found = Vec::new();
        unfollowed(&["services", name], service, &mut found);
        if let Some((path, _)) = found.iter().find(|(_, is_listed)| !is_listed) {
            return Err(format!("the service {name} has {}", path[2..].join(".")));
        }
        let own = isolate::networks(service);
        if own
            .values()
            .filter_map(|one| one.get("ipv4_address"))
            .count()
            > 1
        {
            return Err(format!("the service {name} has several fixed addresses"));
        }
        let mut add = |key: String| keys.push((key, &**name));
        found
            .drain(..)
            .for_each(|(path, _)| add(path[2..].join(".")));
        unfollowed(
            &["image"],
            images.get(name).unwrap_or(&Data::Null),
            &mut found,
        );
        found
            .iter()
            .for_each(|(path, _)| add(format!("the image's {}", path[1])));
        for (limit, [_, wanted]) in super::in_lab::ulimits(service) {
            let most = oci::resource(&limit).map(|one| rustix::process::getrlimit(one).maximum);
            if most.is_none_or(|most| most.unwrap_or(u64::MAX) < wanted.unwrap_or(u64::MAX)) {
                add(format!("ulimits.{limit}"));
            }
        }
        let sysctls = super::in_lab::table(&service["sysctls"]).into_keys();
        sysctls
            .filter(|key| !key.starts_with("net."))
            .for_each(|key| add(format!("sysctls.{key}")));
        if own
            .keys()
            .any(|network| model["networks"][network]["enable_ipv6"] == true)
        {
            add("enable_ipv6".to_owned());
        }
        networks.insert(BTreeSet::from_iter(own.into_iter().map(|(name, _)| name)));
    }
    let mut all = Vec::from_iter(summary("a lab does not apply", keys));
    if networks
        .iter()
        .any(|one| networks.iter().any(|other| one.is_disjoint(other)))
    {
        all.push(Difference::new(
            "in a lab, services without a common network can reach each other by address"
                .to_owned(),
        ));
    }
    Ok(all)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn all(service: &str, rest: &str) -> Result<Vec<(String, bool)>, String> {
        let model =
            serde_norway::from_str(&format!("services: {{db: {{{service}}}}}\n{rest}")).unwrap();
        let images = [(
            "db".to_owned(),
            serde_json::json!({"Cmd": ["serve"], "Tty": false}),
        )];
        let all = [in_lab(&model, &images.into())?, anywhere(&model)].concat();
        Ok(all
            .into_iter()
            .map(|one| (one.text, one.may_hide_loss))
            .collect())
    }

    #[test]
    fn each_key_is_followed_or_named_or_needs_the_engine() {
        let followed = "image: i, x-mine: 1, volumes: ['a:/a', {type: tmpfs, target: /b}], networks: {a.b: null}, privileged: false, \
                        security_opt: ['no-new-privileges:true'], sysctls: {net.core.somaxconn: 9}, deploy: {replicas: 2, resources: {}}";
        assert_eq!(
            all(followed, "volumes: {a: {driver: local}}"),
            Ok(Vec::new())
        );
        assert_eq!(
            all("mem_limit: 1g, sysctls: [kernel.shmmax=1], ulimits: {rtprio: 1}", "").unwrap(),
            [("a lab does not apply mem_limit (db), sysctls.kernel.shmmax (db), ulimits.rtprio (db)".to_owned(), false)]
        );
        for (service, key) in [
            ("novel: 1", "novel"),
            ("healthcheck: {novel: 1}", "healthcheck.novel"),
            ("volumes: [{volume: {subpath: a}}]", "volumes.volume"),
            ("network_mode: none", "network_mode"),
            (
                "networks: {n: {ipv6_address: '::9'}}",
                "networks.n.ipv6_address",
            ),
        ] {
            assert_eq!(all(service, ""), Err(format!("the service db has {key}")));
        }
        for (rest, may_hide_loss) in [
            ("volumes: {a: {driver_opts: {type: tmpfs}}}", true),
            ("volumes: {a: {driver: other}}", true),
            ("volumes: {a: {driver_opts: {type: none, o: bind}}}", false),
            ("networks: {a: {driver: macvlan}}", false),
        ] {
            let found = Vec::from_iter(all("", rest).unwrap().into_iter().map(|one| one.1));
            assert_eq!(found, [may_hide_loss], "{rest}");
        }
    }

    #[test]
    fn an_address_of_another_project_in_a_mounted_file_is_named() {
        let place = tempfile::tempdir().unwrap();
        let text =
            "# bind 10.0.0.1\nallow 10.0.0.0/8\npeer 10.0.0.2\nmonitor main 192.168.144.2 6379\n";
        std::fs::write(place.path().join("my.conf"), text).unwrap();
        let service = format!(
            "volumes: ['{}:/conf'], networks: {{n: {{ipv4_address: 10.0.0.2}}}}",
            place.path().display()
        );
        let found = all(&service, "").unwrap();
        assert!(
            found[0].0.contains("answers: 192.168.144.2 (/"),
            "{found:?}"
        );
    }
}
