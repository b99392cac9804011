//! How clients log in: from a URL or a connection string, and else from the database's usual variables.

use std::collections::BTreeMap;
use std::fmt;
use std::path::PathBuf;

use serde::Serialize;

use super::url::Url;
use crate::databases::{Login, Setting};
use crate::secrets;
use crate::systems::tls::{Tls, TlsMode};

/// The names of each setting in a URL, in lower case and without `-` and `_`.
const NAMES: [(Setting, &[&str]); 7] = [
    (Setting::User, &["user", "username"]),
    (Setting::Password, &["password"]),
    (Setting::DbName, &["dbname"]),
    (Setting::SslMode, &["sslmode", "tls", "ssl"]),
    (
        Setting::SslRootCert,
        &["sslrootcert", "sslca", "sslcacerts", "tlscafile", "cacert"],
    ),
    (
        Setting::SslCert,
        &["sslcert", "sslcertfile", "tlscertificatekeyfile", "cert"],
    ),
    (Setting::SslKey, &["sslkey", "sslkeyfile", "key"]),
];

/// The password of a URL, for any database.
pub(super) const PASSWORD: &str = "SCHISM_PASSWORD";

/// Credentials and TLS. Client programs get it as `access`.
#[derive(Clone, PartialEq, Eq, Serialize)]
pub(crate) struct Access {
    pub user: Option<String>,
    pub password: Option<String>,
    pub database: Option<String>,
    pub(crate) tls: Tls,
    /// What is left for the driver.
    pub parameters: BTreeMap<String, String>,
}

impl Default for Access {
    fn default() -> Self {
        Self {
            user: None,
            password: None,
            database: None,
            tls: Tls::off(),
            parameters: BTreeMap::new(),
        }
    }
}

impl fmt::Debug for Access {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Access").finish_non_exhaustive()
    }
}

impl Access {
    pub(crate) fn of_url(url: &Url) -> Result<Self, String> {
        let mut settings = url.parameters.clone();
        // A stored run does not have its password.
        let password = url
            .password
            .clone()
            .filter(|password| secrets::missing(password).is_none());
        let password = password.or_else(|| variable(PASSWORD));
        for (name, value) in [
            ("user", &url.user),
            ("password", &password),
            ("dbname", &url.database),
        ] {
            if let Some(value) = value {
                settings
                    .entry(name.to_owned())
                    .or_insert_with(|| value.clone());
            }
        }
        let passfile = settings.remove("passfile");
        let mut access = Self::of(&url.system.login, settings, url.wants_tls)?;
        access.tls = access
            .tls
            .relative_to(&std::env::current_dir().unwrap_or_default());
        if let (None, Some((host, port))) = (&access.password, url.hosts.first()) {
            access.password = port
                .or(url.system.ports.first().copied())
                .and_then(|port| access.in_passfile(&url.system.login, passfile, (host, port)))
                .inspect(|password| secrets::remember(password));
        }
        Ok(access)
    }

    /// The variables and files of `login` fill in what the settings lack.
    pub(crate) fn of(
        login: &Login,
        mut parameters: BTreeMap<String, String>,
        wants_tls: bool,
    ) -> Result<Self, String> {
        let [mut user, mut password, database, mode, ca, cert, key] =
            NAMES.map(|(setting, names)| {
                let is_it =
                    |name: &&String| names.contains(&&*name.to_lowercase().replace(['-', '_'], ""));
                let name = parameters.keys().find(is_it).cloned();
                name.and_then(|name| parameters.remove(&name))
                    .or_else(|| login.variable(setting))
            });
        if let (true, None, Some((name, secret))) = (
            login.user_may_have_password,
            &password,
            user.as_deref().and_then(|user| user.split_once(':')),
        ) {
            (user, password) = (Some(name.to_owned()), Some(secret.to_owned()));
        }
        password
            .iter()
            .for_each(|password| secrets::remember(password));
        let negotiates = login.negotiates_tls;
        let mode = match mode.as_deref().map(TlsMode::named).transpose()? {
            Some(TlsMode::Require) if ca.is_some() => TlsMode::VerifyCa,
            Some(mode) => mode,
            None if wants_tls || ca.is_some() || cert.is_some() && !negotiates => {
                TlsMode::VerifyFull
            }
            None if negotiates => TlsMode::Prefer,
            None => TlsMode::Disable,
        };
        let tls = Tls {
            mode,
            ca: ca
                .map(PathBuf::from)
                .or_else(|| login.file(Setting::SslRootCert))
                .filter(|ca| ca.as_os_str() != "system"),
            cert: cert
                .map(PathBuf::from)
                .or_else(|| login.file(Setting::SslCert)),
            key: key
                .map(PathBuf::from)
                .or_else(|| login.file(Setting::SslKey)),
        };
        Ok(Self {
            user,
            password,
            database,
            tls,
            parameters,
        })
    }

    /// Its lines are `HOST:PORT:DATABASE:USER:PASSWORD`.
    fn in_passfile(
        &self,
        login: &Login,
        named: Option<String>,
        (host, port): (&str, u16),
    ) -> Option<String> {
        let file = named
            .or_else(|| login.variable(Setting::PassFile))
            .map(PathBuf::from)
            .or_else(|| login.file(Setting::PassFile))?;
        let user = self.user.clone().or_else(|| variable("USER"))?;
        let wanted = [
            host,
            &port.to_string(),
            self.database.as_ref().unwrap_or(&user),
            &user,
        ];
        std::fs::read_to_string(file)
            .ok()?
            .lines()
            .find_map(|line| {
                // Neither of these can be within a line.
                let line = line.replace(r"\\", "\r").replace(r"\:", "\n");
                let mut fields = line
                    .split(':')
                    .map(|field| field.replace('\r', r"\").replace('\n', ":"));
                let fits = wanted.iter().all(|wanted| {
                    fields
                        .next()
                        .is_some_and(|field| field == "*" || field == *wanted)
                });
                fields.next().filter(|_| fits)
            })
    }
}

pub(super) fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok().filter(|value| !value.is_empty())
}

impl Login {
    pub(crate) fn variable(&self, setting: Setting) -> Option<String> {
        variable(self.variables.get(&setting)?)
    }

    fn file(&self, setting: Setting) -> Option<PathBuf> {
        Some(std::env::home_dir()?.join(self.files.get(&setting)?)).filter(|file| file.is_file())
    }
}
