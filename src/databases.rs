//! What is particular to each shipped database: `about.toml` in its directory of `fixtures/databases`.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use serde::{Deserialize, Serialize};

use crate::bundle::DATABASES;
use crate::settings::Pattern;

/// An `about.toml`. Every key is optional.
#[derive(Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
pub(crate) struct Database {
    #[serde(skip)]
    pub name: &'static str,
    /// How reports write its name, if not as its directory does.
    title: Option<String>,
    /// A message about one of these ports, if it is taken, names this database.
    pub ports: Vec<u16>,
    /// Debian's packages are called so, followed by `-` and the option `version`.
    pub versioned_package: Option<String>,
    /// A regular expression for what precedes a password on the command line of its tools.
    pub before_password: Option<String>,
    /// A partition causes no failover.
    pub leaderless: bool,
    pub url: Urls,
    pub login: Login,
    pub container: Container,
    isolation: Vec<Documented>,
    /// The database whose `isolation` also holds for this one.
    isolation_of: Option<String>,
    /// The database whose protocol and remedies this one has.
    built_on: Option<String>,
    remedy: Vec<Remedy>,
    configures: Vec<Configures>,
    /// The harm of each risk that `accept=` can name. It continues "at the risk that".
    pub risks: BTreeMap<String, String>,
}

/// What can make a cluster lose writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Event {
    Failover,
    Crash,
    PowerLoss,
}

/// How to prevent a loss.
#[derive(Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Remedy {
    /// None if it is for any loss.
    pub at: Option<Event>,
    /// A regular expression for each of some settings or options. One that was not read matches nothing.
    #[serde(default)]
    pub when: BTreeMap<String, Pattern>,
    /// A setting that must be absent.
    unless: Option<String>,
    /// `{NAME}` stands for the value of a setting.
    advice: String,
    /// The options that apply it in a lab, by shipped system.
    #[serde(default)]
    lab: BTreeMap<String, String>,
}

/// The settings that its system file gives a server, so that a plan knows them before one runs.
#[derive(Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
struct Configures {
    /// A regular expression for each of some options.
    when: BTreeMap<String, Pattern>,
    /// `{NAME}` stands for the value of such an option.
    settings: BTreeMap<String, String>,
}

/// The text with the values of `when` in place of `{NAME}`. None unless all of them are there, and match.
fn filled(
    text: &str,
    when: &BTreeMap<String, Pattern>,
    values: &BTreeMap<String, String>,
) -> Option<String> {
    when.iter()
        .try_fold(text.to_owned(), |text, (name, pattern)| {
            let value = values.get(name).filter(|value| pattern.0.is_match(value))?;
            Some(text.replace(&format!("{{{name}}}"), value))
        })
}

/// Settings under which a database can lose acknowledged writes.
pub(crate) struct Exposure {
    /// Each as `name = value`, or that they are not known.
    pub settings: String,
    /// How to prevent the loss, in sentences.
    pub advice: String,
}

/// A setting as reports write it.
pub(crate) fn assignment((name, value): (&String, &String)) -> String {
    match &**value {
        "" => format!("{name} = ''"),
        value => format!("{name} = {value}"),
    }
}

impl Remedy {
    /// Its advice, if these settings need it. `lab` is the name of a shipped system.
    pub(crate) fn advice(
        &self,
        settings: &BTreeMap<String, String>,
        lab: Option<&str>,
    ) -> Option<String> {
        if self
            .unless
            .as_ref()
            .is_some_and(|name| settings.contains_key(name))
        {
            return None;
        }
        let mut advice = filled(&self.advice, &self.when, settings)?;
        if let Some(options) = lab.and_then(|name| self.lab.get(name)) {
            advice += &format!(" To try it, add {options}.");
        }
        Some(advice)
    }
}

/// Its connection URLs. They need an `attach.toml`.
#[derive(Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
pub(crate) struct Urls {
    /// How a driver names a deployed cluster, with `{endpoints}`.
    pub deployed: Option<String>,
    pub schemes: Vec<String>,
    /// Those that ask for TLS.
    pub tls_schemes: Vec<String>,
    /// The one of these whose host names SRV records. The client program looks them up.
    pub srv_scheme: Option<String>,
    /// They serve only to log in to containers.
    pub only_for_containers: bool,
    /// What its client takes beside options and TLS settings.
    pub parameters: Vec<String>,
    /// Any other parameter goes to the driver.
    pub driver_checks_parameters: bool,
    /// Other names of parameters.
    pub renamed: BTreeMap<String, String>,
    /// Parameters that have no bearing on a run, each with a regular expression for the values for which that holds.
    pub ignored: BTreeMap<String, Pattern>,
    /// The host is no name in DNS.
    pub host_is_region: bool,
}

/// The habits of its own tools.
#[derive(Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
pub(crate) struct Login {
    /// The environment variables that fill in what a URL lacks.
    pub variables: BTreeMap<Setting, String>,
    /// The same for other parameters, by their names.
    pub parameter_variables: BTreeMap<String, String>,
    pub option_file: Option<OptionFile>,
    /// The default files, below the home directory.
    pub files: BTreeMap<Setting, String>,
    /// The server says whether it has TLS, so the default is to prefer it.
    pub negotiates_tls: bool,
    /// The user may be given as `NAME:PASSWORD`.
    pub user_may_have_password: bool,
    /// In `WORD@HOST` the word is a password, unless one comes from elsewhere.
    pub lone_word_is_password: bool,
}

/// An INI file with parameters. It comes after the URL, and before the variables.
#[derive(Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
pub(crate) struct OptionFile {
    /// Below the home directory, unless `variable` names another.
    pub file: String,
    pub variable: Option<String>,
    /// Those that are read unless the parameter or the variable names one.
    pub sections: Vec<String>,
    pub section_parameter: Option<String>,
    pub section_variable: Option<String>,
    /// Values have no quotes and no comments after them, and the names of sections are case-sensitive.
    pub literal: bool,
    /// Switches, each with the `sslmode` that it stands for. Of several, the last in the alphabet counts.
    pub tls_switches: BTreeMap<String, String>,
}

/// How it is recognized in a container, and how its usual images take their credentials. It needs a URL scheme.
#[derive(Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
pub(crate) struct Container {
    pub greeting: Option<Greeting>,
    /// Beside another database it is that one's coordinator.
    pub coordinates: bool,
    /// The name of its program, if that promotes no replica by itself. A project that runs nothing else has a fixed primary.
    pub never_fails_over: Option<String>,
    /// They are tried in order, and then none.
    pub logins: Vec<Credentials>,
    /// Its clients name a user even without a password.
    pub needs_user: bool,
    /// The variables that name a database, and the one that is always there.
    pub database_variables: Vec<String>,
    pub database: Option<String>,
}

/// What a client sends first, and what only this server responds to it.
#[derive(Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Greeting {
    /// Each character is one byte.
    request: String,
    pub response: Pattern,
}

impl Greeting {
    pub(crate) fn bytes(&self) -> Vec<u8> {
        self.request
            .chars()
            .filter_map(|c| u8::try_from(c).ok())
            .collect()
    }
}

#[derive(Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
pub(crate) struct Credentials {
    /// `command` stands for a password in the container's command or configuration file, `secret` for a Compose secret that
    /// the command reads.
    pub password_variable: String,
    pub user_variables: Vec<String>,
    /// The user if none of them is set.
    pub user: Option<String>,
}

/// A setting of a connection, by its name in libpq.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Setting {
    Host,
    Port,
    User,
    Password,
    PassFile,
    DbName,
    SslMode,
    SslRootCert,
    SslCert,
    SslKey,
    SslCrl,
}

/// A statement of the makers about one value of the option `isolation`.
#[derive(Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Documented {
    configured: String,
    /// The claim that the quotation defines, if it defines one.
    pub level: Option<String>,
    pub quote: String,
    pub source: String,
}

pub(crate) fn all() -> &'static [Database] {
    static ALL: LazyLock<Vec<Database>> = LazyLock::new(|| {
        Vec::from_iter(DATABASES.iter().map(|(name, files)| {
            Database {
                name,
                ..toml::from_str(files.about)
                    .unwrap_or_else(|error| panic!("{name}/about.toml: {error}"))
            }
        }))
    });
    &ALL
}

pub(crate) fn find(name: &str) -> Option<&'static Database> {
    all().iter().find(|database| database.name == name)
}

impl Database {
    pub(crate) fn title(&self) -> &str {
        self.title.as_deref().unwrap_or(self.name)
    }

    /// The database that it is built on, or itself.
    pub(crate) fn base(&self) -> &Self {
        self.built_on.as_deref().and_then(find).unwrap_or(self)
    }

    /// The settings that its system file makes of these options.
    pub(crate) fn settings_of(
        &self,
        options: &BTreeMap<String, String>,
    ) -> BTreeMap<String, String> {
        let all = self
            .configures
            .iter()
            .flat_map(|Configures { when, settings }| {
                (settings.iter())
                    .filter_map(|(name, text)| Some((name.clone(), filled(text, when, options)?)))
            });
        all.collect()
    }

    /// The settings that permit a loss at one of these events, which are those that a remedy would change. If the settings are
    /// `partial`, one that is missing may permit it too.
    pub(crate) fn exposure(
        &self,
        settings: &BTreeMap<String, String>,
        is_partial: bool,
        events: &[Event],
        lab: Option<&str>,
    ) -> Option<Exposure> {
        let remedies = self.remedies().iter().filter(|remedy| {
            !remedy.when.is_empty() && remedy.at.is_none_or(|at| events.contains(&at))
        });
        let (needed, advice): (Vec<_>, Vec<_>) = remedies
            .clone()
            .filter_map(|remedy| Some((remedy, remedy.advice(settings, lab)?)))
            .unzip();
        if !needed.is_empty() {
            let is_named = |name| needed.iter().any(|remedy| remedy.when.contains_key(name));
            let named = settings.iter().filter(|(name, _)| is_named(*name));
            return Some(Exposure {
                settings: Vec::from_iter(named.map(assignment)).join(", "),
                advice: advice.join(" "),
            });
        }
        let may_be_needed = |remedy: &&Remedy| {
            (remedy.when.iter())
                .all(|(name, bad)| settings.get(name).is_none_or(|value| bad.0.is_match(value)))
        };
        let open = remedies.filter(|_| is_partial).find(may_be_needed)?;
        let name = open
            .when
            .keys()
            .rfind(|name| !settings.contains_key(*name))?;
        Some(Exposure {
            settings: format!("{name} could not be read"),
            advice: "Let schism's user read the settings.".to_owned(),
        })
    }

    /// Its own, or else those of its base.
    pub(crate) fn remedies(&self) -> &[Remedy] {
        match &self.remedy[..] {
            [] => &self.base().remedy,
            own => own,
        }
    }
}

impl Documented {
    pub(crate) fn find(system: &str, configured: &str) -> Option<&'static Self> {
        let own = find(system)?;
        let statements = &own
            .isolation_of
            .as_deref()
            .map_or(Some(own), find)?
            .isolation;
        statements
            .iter()
            .find(|one| one.configured.eq_ignore_ascii_case(configured))
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use checkers::Level;

    use super::*;

    #[test]
    fn every_file_is_read_and_names_only_what_exists() {
        let mut schemes = BTreeSet::new();
        for database in all() {
            let name = database.name;
            for scheme in database.url.schemes.iter().chain(&database.url.tls_schemes) {
                assert!(schemes.insert(scheme), "{name}: {scheme} is taken");
            }
            for level in database
                .isolation
                .iter()
                .filter_map(|one| one.level.as_ref())
            {
                assert!(Level::find(level).is_some(), "{name}: {level}");
            }
            if let Some(other) = &database.isolation_of {
                assert!(
                    find(other).is_some_and(|other| !other.isolation.is_empty()),
                    "{name}: {other}"
                );
            }
        }
        assert!(!schemes.is_empty());
    }

    #[test]
    fn a_database_that_may_lose_writes_has_a_remedy_and_an_unread_setting_gets_none() {
        for database in all() {
            // A loss with a remedy counts as permitted, and is told last. No readable setting of these permits one.
            let never_loses = ["etcd", "zookeeper"].contains(&database.name);
            let name = &database.name;
            assert_eq!(database.remedies().is_empty(), never_loses, "{name}");
            for remedy in database.remedies() {
                assert_eq!(
                    remedy.advice(&BTreeMap::new(), None).is_some(),
                    remedy.when.is_empty()
                );
                assert!(remedy.lab.keys().all(|name| find(name).is_some()));
            }
        }
    }
}
