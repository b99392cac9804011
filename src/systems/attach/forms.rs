//! Completes a URL as the database's own client does: from its parameters, an option file, and variables.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::PathBuf;

use super::access::{PASSWORD, variable};
use super::url::{Url, host_and_port};
use crate::databases::{OptionFile, Setting};

type Settings = BTreeMap<String, String>;

/// A line without its comment. Within quotes `#` starts none.
fn uncommented(line: &str) -> &str {
    let mut quote = None;
    for (at, letter) in line.char_indices() {
        match (quote, letter) {
            (None, '#') => return line[..at].trim_end(),
            (None, '"' | '\'') => quote = Some(letter),
            (Some(open), _) if open == letter => quote = None,
            _ => {}
        }
    }
    line
}

/// The settings of some sections of an INI file; none if it has none of them.
fn sections(text: &str, wanted: &[String], is_literal: bool) -> Option<Settings> {
    let (mut settings, mut is_wanted) = (None, false);
    for line in text
        .trim_start_matches('\u{feff}')
        .lines()
        .map(str::trim)
        .filter(|line| !line.is_empty() && !line.starts_with(['#', ';']))
        .map(|line| if is_literal { line } else { uncommented(line) })
    {
        if let Some((name, _)) = line.strip_prefix('[').and_then(|rest| rest.split_once(']')) {
            let is_named =
                |one: &String| one == name || !is_literal && one.eq_ignore_ascii_case(name.trim());
            is_wanted = wanted.iter().any(is_named);
            if is_wanted {
                settings.get_or_insert_with(Settings::new);
            }
        } else if is_wanted || line.starts_with('!') {
            let (name, value) = line.split_once('=').unwrap_or((line, ""));
            let value = value.trim();
            let bare = ['"', '\'']
                .into_iter()
                .find_map(|quote| value.strip_prefix(quote)?.strip_suffix(quote))
                .filter(|_| !is_literal);
            settings.get_or_insert_with(Settings::new).insert(
                name.trim().replace('-', "_"),
                bare.unwrap_or(value).to_owned(),
            );
        }
    }
    settings
}

impl OptionFile {
    fn with_sslmode(&self, mut settings: Settings) -> Settings {
        for (switch, mode) in &self.tls_switches {
            let value = settings.remove(switch).map(|value| value.to_lowercase());
            if value.is_some_and(|value| !["0", "off", "false"].contains(&&*value)) {
                settings.insert("sslmode".to_owned(), mode.clone());
            }
        }
        settings
    }

    /// It takes the name of the section out of the parameters.
    fn settings(&self, parameters: &mut Settings) -> Result<Settings, String> {
        let named = self
            .section_parameter
            .as_ref()
            .and_then(|name| parameters.remove(name));
        let named = named.or_else(|| variable(self.section_variable.as_ref()?));
        if named.is_none() && self.sections.is_empty() {
            return Ok(Settings::new());
        }
        let file = self
            .variable
            .as_deref()
            .and_then(variable)
            .map(PathBuf::from);
        let file =
            file.unwrap_or_else(|| std::env::home_dir().unwrap_or_default().join(&self.file));
        // Its settings may decide what is durable, so a file that cannot be read is not skipped.
        let text = match std::fs::read(&file) {
            Ok(bytes) if bytes.contains(&0) => Err("it is not UTF-8; save it as that".to_owned()),
            Ok(bytes) => Ok(String::from_utf8_lossy(&bytes).into_owned()),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(String::new()),
            Err(error) => Err(format!(
                "{error}; make it readable, or set HOME to another directory"
            )),
        };
        let text = text.map_err(|why| format!("cannot read {}: {why}", file.display()))?;
        match named {
            None => Ok(self
                .with_sslmode(sections(&text, &self.sections, self.literal).unwrap_or_default())),
            Some(name) => {
                sections(&text, std::slice::from_ref(&name), self.literal).ok_or_else(|| {
                    format!(
                        "{} has no section [{name}]; correct the name",
                        file.display()
                    )
                })
            }
        }
    }
}

impl Url {
    /// With all that the database's own client would add, and without what has no bearing on a run.
    pub(crate) fn completed(mut self) -> Result<Self, String> {
        let (login, facts, mut own) = (
            &self.system.login,
            &self.system.url,
            std::mem::take(&mut self.parameters),
        );
        let of_file = login
            .option_file
            .as_ref()
            .map(|file| file.settings(&mut own))
            .transpose()?
            .unwrap_or_default();
        let renamed = |(name, value): (String, String)| {
            (facts.renamed.get(&name).cloned().unwrap_or(name), value)
        };
        let (mut own, of_file) = (
            Settings::from_iter(own.into_iter().map(renamed)),
            of_file.into_iter().map(renamed),
        );
        let of_url = [
            ("user", self.user.is_some()),
            ("password", self.password.is_some()),
            ("dbname", self.database.is_some()),
            ("host", !self.hosts.is_empty()),
        ];
        let of_variables = [(Setting::Host, "host"), (Setting::Port, "port")]
            .map(|(setting, name)| Some((name.to_owned(), login.variable(setting)?)));
        let others = login
            .parameter_variables
            .iter()
            .filter_map(|(name, of)| Some((name.clone(), variable(of)?)));
        let has_own_port = own.contains_key("port");
        for (name, value) in of_file
            .chain(of_variables.into_iter().flatten())
            .chain(others)
        {
            if !of_url.contains(&(&name, true)) {
                own.entry(name).or_insert(value);
            }
        }
        for (name, harmless) in &facts.ignored {
            if own
                .remove(name)
                .is_some_and(|value| !harmless.0.is_match(&value))
            {
                return Err(format!(
                    "schism cannot connect with this value of {name}; remove it"
                ));
            }
        }
        for (name, part) in [
            ("user", &mut self.user),
            ("password", &mut self.password),
            ("dbname", &mut self.database),
        ] {
            *part = own.remove(name).or(part.take());
        }
        let has_password = self.password.is_some()
            || variable(PASSWORD)
                .or(login.variable(Setting::Password))
                .is_some();
        if login.lone_word_is_password && !has_password {
            self.password = self.user.take_if(|word| word != "default");
        }
        if own.contains_key("hostaddr") {
            return Err(
                "schism chooses the address of each server itself; remove hostaddr".to_owned(),
            );
        }
        if let Some(hosts) = own.remove("host") {
            if let Some(socket) = hosts.split(',').find(|host| host.starts_with(['/', '@'])) {
                return Err(format!(
                    "the host {socket} is a Unix socket, which cannot lead to another server; name the hosts in the URL"
                ));
            }
            let host = |host: &str| {
                host_and_port(&format!("[{host}]"))
                    .ok_or_else(|| format!("{host:?} is no name of a host; correct it"))
            };
            self.hosts = hosts.split(',').map(host).collect::<Result<_, _>>()?;
        }
        if let Some(ports) = own.remove("port") {
            let ports = Vec::from_iter(
                ports
                    .split(',')
                    .map(|port| port.parse::<u16>().ok().filter(|port| *port > 0)),
            );
            let lacking = self.hosts.iter().any(|(_, port)| port.is_none());
            if (lacking || has_own_port)
                && (ports.contains(&None) || ![1, self.hosts.len()].contains(&ports.len()))
            {
                return Err("port must be one number, or one for each host; correct it".to_owned());
            }
            for ((_, port), other) in self.hosts.iter_mut().zip(ports.iter().cycle()) {
                *port = port.filter(|_| !has_own_port).or(*other);
            }
        }
        match self.hosts.is_empty() {
            true => Err("the URL has no host; write SCHEME://HOST".to_owned()),
            false => Ok(Self {
                parameters: own,
                ..self
            }),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_wanted_sections_count_and_later_lines_win() {
        let text = "[other]\nuser = x\n# no\n[client]\nuser=a\npassword = \"p#q\"\nssl-ca = ca.pem\n[mysql]\nuser = b\nno-beep\n";
        let found = sections(text, &["client".into(), "mysql".into()], false).unwrap();
        let found = Vec::from_iter(found.iter().map(|(name, value)| format!("{name}={value}")));
        assert_eq!(
            found,
            ["no_beep=", "password=p#q", "ssl_ca=ca.pem", "user=b"]
        );
        assert_eq!(sections(text, &["prod".into()], false), None);
    }

    #[test]
    fn comments_and_quotes_are_text_only_where_values_are_literal() {
        let text = "\u{feff}[db] # main\r\nport=1 # old\r\npassword='a#b'\r\n[DB]\r\nuser=c\r\n";
        let values = |is_literal| {
            Vec::from_iter(
                sections(text, &["db".into()], is_literal)
                    .unwrap()
                    .into_values(),
            )
        };
        assert_eq!(values(false), ["a#b", "1", "c"]);
        assert_eq!(values(true), ["'a#b'", "1 # old"]);
    }
}
