//! The client of a shipped database, with the credentials that its containers have in their environment.

use std::collections::BTreeMap;

use crate::consent::Consent;
use crate::databases::Database;
use crate::hosts::image::Images;
use crate::secrets;
use crate::settings;
use crate::systems::attach::URL;
use crate::systems::attach::url::Url;
use crate::systems::description::{Choice, FinalReads, SystemFile, Word, shipped};

/// Each URL by which a client may get in, the most likely first. A password stands there as its marker.
pub(super) fn urls(
    database: &'static Database,
    nodes: &[(&str, &super::survey::Surveyed<'_>)],
) -> Vec<Url> {
    let facts = &database.container;
    let variable = |names: &[String]| {
        let of_name = |name: &String| {
            nodes
                .iter()
                .find_map(|(_, container)| container.setting(name))
        };
        names.iter().find_map(of_name)
    };
    let url = |user: Option<String>, password: Option<String>| Url {
        scheme: &database.url.schemes[0],
        system: database,
        wants_tls: false,
        user,
        password,
        hosts: vec![("containers".to_owned(), None)],
        database: variable(&facts.database_variables).or_else(|| facts.database.clone()),
        parameters: BTreeMap::new(),
    };
    let mut urls = Vec::new();
    for login in &facts.logins {
        let user = variable(&login.user_variables).or_else(|| login.user.clone());
        let markers = nodes
            .iter()
            .filter_map(|(node, _)| secrets::of_container(node, &login.password_variable));
        for marker in markers {
            let is_new = |known: &Url| {
                (&known.user, known.password.as_deref().map(secrets::reveal))
                    != (&user, Some(secrets::reveal(&marker)))
            };
            if urls.iter().all(is_new) {
                urls.push(url(user.clone(), Some(marker)));
            }
        }
    }
    let user = facts
        .logins
        .iter()
        .find_map(|login| variable(&login.user_variables).or_else(|| login.user.clone()));
    urls.push(url(user.filter(|_| facts.needs_user), None));
    urls
}

/// A system without hosts whose client logs in so.
pub(in crate::systems) fn system(url: &Url) -> Result<SystemFile, String> {
    let (name, mut system) = (url.system.name, SystemFile::of_url(url)?);
    system
        .options
        .insert(URL.into(), Choice::Free(Word::Text(url.with_markers())));
    let text = shipped::text(name, shipped::SYSTEM).unwrap_or_default();
    let deployed: SystemFile = settings::read(text).map_err(|wrong| wrong.to_string())?;
    (system.explore, system.quotes) = (deployed.explore, deployed.quotes);
    (system.promises, system.operations, system.timing) =
        (deployed.promises, deployed.operations, deployed.timing);
    // Of a setting that is no option here, nothing is known.
    let options = system.chosen();
    system
        .quotes
        .retain(|promise| promise.when.keys().all(|name| options.contains_key(name)));
    if !system.client.chooses && !system.client.forwards {
        system.client.final_reads = Some(FinalReads::EachNode);
    }
    if !system.client.program.is_empty() {
        system.client.like = Some(name.to_owned());
        let images = Images::usual()
            .ok_or("there is no HOME to keep its client below; set SCHISM_IMAGES")?;
        // This client comes with schism, so no file of the user has a say in it.
        system
            .equip(&images, Consent::given(), &mut |line| {
                tracing::info!("client: {line}")
            })
            .map_err(|error| format!("failed to {error}"))?;
    }
    Ok(system)
}
