//! Translates a Compose file into containers for the hosts of a lab, or says why that is not possible.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr};
use std::path::Path;

use serde_json::Value as Data;

use super::isolate::{self, Unit, Volumes};
use super::{differences, project};
use crate::hosts::containers::Difference;
use crate::hosts::image::{Images, Recipe};
use crate::hosts::oci::health::Check;
use crate::hosts::oci::{self, Condition, Container, Content, Limits, Mount, Restart};
use crate::secrets;

pub(crate) enum Refusal {
    /// An engine would refuse it, too.
    Wrong(String),
    NeedsEngine(String),
}

/// Each container with its service.
pub(crate) type Project = Vec<(Unit, Container)>;

/// What [`read`] has returned, in this process or the one that has started it. It has secrets, so no trial stores it.
pub(crate) fn known(file: &Path) -> Option<Project> {
    serde_json::from_value(secrets::kept(&file.to_string_lossy())?).ok()
}

/// It unpacks the images, which the engine builds and pulls if need be.
pub(crate) fn read(file: &Path, images: &Images) -> Result<(Project, Vec<Difference>), Refusal> {
    let note = format!("differences of {}", file.display());
    if let Some(known) =
        known(file).zip(secrets::kept(&note).and_then(|all| serde_json::from_value(all).ok()))
    {
        return Ok(known);
    }
    let mut model = project::model(file).map_err(Refusal::Wrong)?;
    differences::in_lab(&model, &BTreeMap::new()).map_err(Refusal::NeedsEngine)?;
    let image = |service: &Data| {
        oci::located(
            service["image"].as_str().unwrap_or_default(),
            file.parent().unwrap_or(file),
        )
    };
    let missing = isolate::services(&model).find(|(_, service)| {
        !service["build"].is_null() || oci::Source::find(&image(service)).is_err()
    });
    if let Some(name) = missing.map(|(name, _)| name.clone()) {
        model = project::with_images(file).map_err(|why| {
            Refusal::Wrong(format!(
                "the image of {name} must be pulled or built: {why}"
            ))
        })?;
    }
    let mut configs = BTreeMap::new();
    for (name, service) in isolate::services(&model) {
        let layer = images.provide(&Recipe::of_container(&image(service)), &mut |line| {
            tracing::info!("image: {line}")
        });
        let config = layer
            .map_err(|error| format!("schism failed to {error}"))
            .and_then(|layer| {
                oci::config(&layer.files, &image(service)).map_err(|error| error.to_string())
            });
        configs.insert(name.clone(), config.map_err(Refusal::NeedsEngine)?);
    }
    let volumes = Volumes::from_iter(configs.iter().map(|(name, config)| {
        (
            name.clone(),
            config["Volumes"]
                .as_object()
                .into_iter()
                .flat_map(|all| all.keys().cloned())
                .collect(),
        )
    }));
    let mut found = differences::in_lab(&model, &configs).map_err(Refusal::NeedsEngine)?;
    found.extend(differences::anywhere(&model));
    let mut all = Project::new();
    for unit in isolate::units(&model) {
        let mut own = Container {
            image: image(&model["services"][&unit.service]),
            ..container(&model, &unit, &project::name(file, &model))
        };
        isolate::mounts::in_lab(&model, &volumes, &unit.service, &mut own)
            .map_err(Refusal::NeedsEngine)?;
        all.push((unit.clone(), own.completed(&configs[&unit.service])));
    }
    give_addresses(&model, &mut all);
    found.extend(isolate::mounts::sharing(
        &model,
        all.iter().map(|(_, own)| own),
    ));
    secrets::keep(&file.to_string_lossy(), serde_json::json!(all));
    secrets::keep(&note, serde_json::json!(found));
    Ok((all, found))
}

fn text(value: &Data) -> Option<String> {
    (!value.is_null()).then(|| value.as_str().map_or(value.to_string(), str::to_owned))
}

/// A list, or a single item in its place.
fn list(value: &Data) -> Vec<String> {
    let all = value
        .as_array()
        .map_or(std::slice::from_ref(value), Vec::as_slice);
    all.iter().filter_map(text).collect()
}

/// A table, or a list of `NAME=VALUE` in its place.
pub(super) fn table(value: &Data) -> BTreeMap<String, String> {
    let of_line = |line: &String| {
        line.split_once('=')
            .map(|(name, value)| (name.to_owned(), value.to_owned()))
    };
    match value.as_object() {
        Some(all) => all
            .iter()
            .filter_map(|(name, value)| Some((name.clone(), text(value)?)))
            .collect(),
        None => list(value).iter().filter_map(of_line).collect(),
    }
}

pub(super) fn ulimits(service: &Data) -> BTreeMap<String, [Option<u64>; 2]> {
    let all = service["ulimits"].as_object().into_iter().flatten();
    let number = |limit: &Data, key| text(limit.get(key).unwrap_or(limit))?.parse().ok();
    all.map(|(name, limit)| (name.clone(), ["soft", "hard"].map(|key| number(limit, key))))
        .collect()
}

/// A tmpfs of a size such as `1gb`.
pub(super) fn memory(size: &Data) -> Option<Mount> {
    let size = text(size)?.to_lowercase();
    Some(Mount::of(Content::Memory(format!(
        "size={}",
        size.trim_end_matches(['b', 'i'])
    ))))
}

fn restart(service: &Data, unit: &Unit) -> Restart {
    let policy = &service["deploy"]["restart_policy"];
    let of_deploy = policy
        .is_object()
        .then(|| policy["condition"].as_str().unwrap_or("any"));
    let word = of_deploy.or(service["restart"].as_str()).unwrap_or("no");
    let (word, most) = word.split_once(':').unwrap_or((word, ""));
    let most = text(&policy["max_attempts"])
        .unwrap_or(most.to_owned())
        .parse()
        .ok();
    match word {
        "no" | "none" => Restart::Never,
        // Another service waits for the end of a job.
        _ if word == "on-failure" || !unit.can_be_node => {
            Restart::OnFailure(most.filter(|most| *most > 0))
        }
        _ => Restart::Always,
    }
}

fn container(model: &Data, unit: &Unit, project: &str) -> Container {
    let mut service = model["services"][&unit.service].clone();
    secrets::map_texts(&mut service, &|text| text.replace("$$", "$"));
    let words = |key: &str| {
        service[key]
            .as_str()
            .map_or_else(|| oci::words(&service[key]), shlex::split)
    };
    let mut awaited = service.as_object().cloned().unwrap_or_default();
    isolate::follow_units(&mut awaited, &isolate::units(model));
    let condition = |how: &Data| match how["condition"].as_str() {
        Some("service_healthy") => Condition::Healthy,
        Some("service_completed_successfully") => Condition::Completed,
        _ => Condition::Started,
    };
    let host = text(&service["hostname"]).unwrap_or(unit.name.clone());
    let (domain, networks) = (
        text(&service["domainname"]),
        isolate::names_by_network(model, unit, project),
    );
    let qualified = domain.iter().map(|domain| format!("{host}.{domain}"));
    let own = Vec::from_iter([host.clone()].into_iter().chain(qualified));
    let mut names = Vec::new();
    for name in own.iter().chain(networks.values().flatten()) {
        names.extend(Some(name.clone()).filter(|name| !names.contains(name)));
    }
    let tmpfs = list(&service["tmpfs"]).into_iter().map(|one| {
        let (path, options) = one.split_once(':').unwrap_or((&one, ""));
        let is_read_only = options.split(',').any(|option| option == "ro");
        (
            path.into(),
            Mount {
                is_read_only,
                ..Mount::of(Content::Memory(options.to_owned()))
            },
        )
    });
    let shm = memory(&service["shm_size"]).or(memory(&"64m".into()));
    Container {
        name: unit.name.clone(),
        entrypoint: words("entrypoint")
            .map(|all| all.into_iter().skip_while(String::is_empty).collect()),
        command: words("command"),
        env: table(&service["environment"]),
        user: text(&service["user"]),
        directory: text(&service["working_dir"]),
        stop_signal: text(&service["stop_signal"]),
        health: Check::of_service(&service["healthcheck"]),
        mounts: shm
            .map(|shm| (oci::SHM.into(), shm))
            .into_iter()
            .chain(tmpfs)
            .collect(),
        names,
        networks: networks
            .into_iter()
            .map(|(name, all)| (name, [&own[..], &all].concat()))
            .collect(),
        domain,
        address: isolate::networks(&service)
            .values()
            .find_map(|one| one["ipv4_address"].as_str()?.parse().ok()),
        after: awaited["depends_on"]
            .as_object()
            .into_iter()
            .flatten()
            .map(|(name, how)| (name.clone(), condition(how)))
            .collect(),
        restart: restart(&service, unit),
        is_init: service["init"] != true,
        limits: Limits {
            has_read_only_root: service["read_only"] == true,
            has_no_new_privileges: list(&service["security_opt"])
                .iter()
                .any(|one| one.starts_with("no-new-privileges") && !one.ends_with("false")),
            resources: ulimits(&service),
            sysctls: table(&service["sysctls"])
                .into_iter()
                .filter(|(key, _)| key.starts_with("net."))
                .collect(),
            added_groups: list(&service["group_add"]),
            added_capabilities: list(&service["cap_add"]),
            dropped_capabilities: list(&service["cap_drop"]),
        },
        ..Container::default()
    }
}

/// If the file fixes a subnet, its servers may admit only that.
fn give_addresses(model: &Data, all: &mut Project) {
    let taken = Vec::from_iter(all.iter().filter_map(|(_, own)| own.address));
    let subnet = isolate::networks(model).values().find_map(|one| {
        one["ipam"]["config"][0]["subnet"]
            .as_str()?
            .split('/')
            .next()?
            .parse()
            .ok()
    });
    if let Some(IpAddr::V4(first)) = subnet.filter(IpAddr::is_ipv4).or(taken.first().copied()) {
        let mut free = (first.to_bits()..u32::MAX)
            .skip(2)
            .map(|bits| Ipv4Addr::from_bits(bits).into())
            .filter(|one| !taken.contains(one));
        all.iter_mut()
            .for_each(|(_, own)| own.address = own.address.or_else(|| free.next()));
    }
}
