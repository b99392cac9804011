//! TLS for the built-in clients.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Mutex;

use native_tls::{Certificate, Identity, TlsConnector};
use openssl::pkey::PKey;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::hosts::held;

/// How a client uses TLS. Files are PEM, relative to the system file.
#[derive(
    Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct Tls {
    /// As PostgreSQL's `sslmode`: `require` verifies nothing, `verify-ca` the issuer, `verify-full` also the name.
    pub(crate) mode: TlsMode,
    /// The certificates to trust. Default: those of the operating system.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) ca: Option<PathBuf>,
    /// The client's certificate.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) cert: Option<PathBuf>,
    /// Its private key, unless that is in the same file.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) key: Option<PathBuf>,
}

#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum TlsMode {
    Disable,
    Prefer,
    Require,
    VerifyCa,
    #[default]
    VerifyFull,
}

impl TlsMode {
    /// The words of libpq, MySQL and MongoDB.
    pub(crate) fn named(word: &str) -> Result<Self, String> {
        Ok(match word.to_lowercase().replace('_', "-").as_str() {
            "disable" | "disabled" | "false" => Self::Disable,
            "allow" | "prefer" | "preferred" => Self::Prefer,
            "require" | "required" => Self::Require,
            "verify-ca" => Self::VerifyCa,
            "verify-full" | "verify-identity" | "true" => Self::VerifyFull,
            _ => {
                return Err(format!(
                    "sslmode is {word:?}; choose disable, prefer, require, verify-ca or verify-full"
                ));
            }
        })
    }
}

impl Tls {
    pub(crate) fn off() -> Self {
        Self {
            mode: TlsMode::Disable,
            ..Self::default()
        }
    }

    pub(crate) fn relative_to(mut self, directory: &Path) -> Self {
        for file in [&mut self.ca, &mut self.cert, &mut self.key]
            .into_iter()
            .flatten()
        {
            *file = directory.join(&*file);
        }
        self
    }

    /// It is made once, since loading the system's certificates takes long.
    pub(crate) fn connector(&self) -> Result<TlsConnector, String> {
        static MADE: Mutex<BTreeMap<Tls, Result<TlsConnector, String>>> =
            Mutex::new(BTreeMap::new());
        let mut made = held(&MADE);
        made.entry(self.clone())
            .or_insert_with(|| self.build())
            .clone()
    }

    fn build(&self) -> Result<TlsConnector, String> {
        let read = |file: &Path| {
            std::fs::read(file).map_err(|error| format!("cannot read {}: {error}", file.display()))
        };
        let lacks =
            |file: &Path, what: &str| format!("{} has no {what} in PEM format", file.display());
        let mut builder = TlsConnector::builder();
        builder.danger_accept_invalid_certs(self.mode < TlsMode::VerifyCa);
        builder.danger_accept_invalid_hostnames(self.mode < TlsMode::VerifyFull);
        if let Some(file) = &self.ca {
            let roots = Certificate::stack_from_pem(&read(file)?)
                .ok()
                .filter(|roots| !roots.is_empty());
            for root in roots.ok_or_else(|| lacks(file, "certificate"))? {
                builder
                    .disable_built_in_roots(true)
                    .add_root_certificate(root);
            }
        }
        if let Some(cert) = &self.cert {
            let file = self.key.as_ref().unwrap_or(cert);
            let key = PKey::private_key_from_pem_passphrase(&read(file)?, b"")
                .and_then(|key| key.private_key_to_pem_pkcs8());
            let key = key.map_err(|_| lacks(file, "unencrypted private key"))?;
            builder.identity(
                Identity::from_pkcs8(&read(cert)?, &key).map_err(|_| lacks(cert, "certificate"))?,
            );
        }
        builder
            .build()
            .map_err(|error| format!("cannot set up TLS: {error}"))
    }
}

/// An error of a connection, without OpenSSL's codes and source lines.
pub(crate) fn in_words(error: &dyn std::error::Error) -> String {
    let (mut all, mut cause) = (error.to_string(), error);
    while let Some(deeper) = cause.source() {
        (all, cause) = (format!("{all}\n{deeper}"), deeper);
    }
    let Some((_, rest)) = all.split_once("SSL routines:") else {
        return cause.to_string();
    };
    let line = rest.lines().next().unwrap_or_default();
    let why = line.rfind(" (").map_or("", |at| &line[at..]);
    format!("TLS: {}{why}", line.split(':').nth(1).unwrap_or(line))
}
