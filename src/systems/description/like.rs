//! `client.like`: the client of a shipped database, for a system that speaks its protocol.

use serde_json::{Value as Data, json};

use super::{Client, Step, SystemFile, shipped};
use crate::databases::{self, Database};
use crate::systems::attach::{ATTACH, merge};
use crate::{settings, suggest};

impl SystemFile {
    /// Completes the client from the shipped one. The options that it uses, its refusals and its schema come along.
    pub(super) fn take_client(&mut self) -> Result<(), String> {
        let Some(name) = self.client.like.clone() else {
            return Ok(());
        };
        let files = shipped::files(&name).ok_or_else(|| {
            suggest::unknown(
                "database of client.like",
                &name,
                Vec::from_iter(shipped::shipped().map(|(name, _)| name)),
            )
        })?;
        // Only its base has a schema that a client can create.
        let base = databases::find(&name).map(|database| database.base().name);
        let is_program = files.iter().any(|(file, _)| file.ends_with(".py"));
        let has_own_schema = self
            .steps
            .prepare
            .as_ref()
            .is_some_and(|step| !step.is_by_client());
        let source = base.filter(|_| !is_program && !has_own_schema);
        let text =
            |file: &str| shipped::text(source.unwrap_or(name.as_str()), file).unwrap_or_default();
        let mut other: Self =
            settings::read(text(shipped::SYSTEM)).map_err(|wrong| wrong.to_string())?;
        other.imply()?;
        let attached: Data = toml::from_str(text(ATTACH)).map_err(|error| error.to_string())?;
        let mut client = settings::to_data(&Client {
            role: None,
            through: None,
            ..other.client.clone()
        });
        for step in ["prepare", "finish"] {
            if let Some(statement) = attached.pointer(&format!("/client/sql/{step}")) {
                merge(&mut client, json!({"sql": {step: statement}}));
            }
        }
        // That schema has no accounts.
        if let Some(sql) = client.get_mut("sql").and_then(Data::as_object_mut) {
            sql.retain(|key, _| !["balances", "transfer"].contains(&key.as_str()));
        }
        let mut own = settings::to_data(&self.client);
        if let Some(sql) = own.get_mut("sql").and_then(Data::as_object_mut) {
            sql.retain(|_, statement| statement != "");
        }
        merge(&mut client, own);
        let uses = |option: &str| {
            let sources = other.client.program.iter().map(|word| text(word));
            client.to_string().contains(&format!("{{{option}}}"))
                || sources
                    .into_iter()
                    .any(|source| source.contains(&format!("\"{option}\"")))
        };
        for (option, choice) in other
            .options
            .iter()
            .filter(|(option, _)| *option != "version" && uses(option))
        {
            self.options
                .entry(option.clone())
                .or_insert_with(|| choice.clone());
        }
        self.refusals = self.refusals.take().or(other.refusals);
        self.client = settings::of_data(client).map_err(|error| format!("client.like: {error}"))?;
        if !self.deploy && attached.pointer("/steps/finish").is_some() {
            // On an attached cluster it works in tables of its own, and drops them.
            for step in [&mut self.steps.prepare, &mut self.steps.finish] {
                step.get_or_insert_with(Step::by_client);
            }
        }
        // It is not the proxy's client that finds the leader.
        self.client.chooses &= self.client.through.is_none();
        Ok(())
    }

    /// The shipped database that it is, or whose client it has.
    pub(crate) fn known_database(&self) -> Option<&'static Database> {
        let names = [
            self.extends.as_ref(),
            Some(&self.name),
            self.client.like.as_ref(),
        ];
        self.database().or_else(|| {
            names
                .into_iter()
                .flatten()
                .find_map(|name| databases::find(name))
        })
    }

    /// The statements by which that database describes itself, if it speaks SQL.
    pub(crate) fn shipped_description(&self) -> Option<String> {
        let text = shipped::text(self.known_database()?.base().name, ATTACH)?;
        let attached: Data = toml::from_str(text).ok()?;
        Some(
            attached
                .pointer("/client/sql/describe")?
                .as_str()?
                .to_owned(),
        )
    }

    /// Whether the client creates its own tables, since it is that of a shipped database.
    pub(crate) fn brings_schema(&self) -> bool {
        let client = &self.client;
        client.like.is_some()
            && self.deploy
            && !self.steps.prepare.as_ref().is_some_and(Step::is_by_client)
            && (client.sql.iter().any(|sql| sql.prepare.is_some())
                || self.shipped_program().is_some())
    }

    /// The shipped database whose client program it uses.
    pub(crate) fn shipped_program(&self) -> Option<&str> {
        let is_inherited = !self
            .client
            .program
            .iter()
            .any(|word| self.directory.join(word).is_file());
        let like = self
            .client
            .like
            .as_deref()
            .or(self.extends.as_deref().filter(|_| is_inherited))?;
        let mut files = shipped::files(like)?.iter();
        files
            .any(|(file, _)| self.client.program.iter().any(|word| word == file))
            .then_some(like)
    }
}
