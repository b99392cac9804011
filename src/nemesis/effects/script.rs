//! Faults that are shell commands. The host keeps the command that undoes one, and runs it itself when
//! the lease ends.

use std::collections::BTreeSet;

use crate::hosts::footprint::COMMANDS;
use crate::hosts::remote::quote;
use crate::nemesis::backend::{Failure, Proof};
use crate::nemesis::on_hosts::Site;

/// The commands of a fault on one node.
pub(super) struct Script<'a> {
    site: &'a Site<'a>,
    /// Names its files on the host.
    id: String,
    variables: String,
}

impl<'a> Script<'a> {
    pub(super) fn new(site: &'a Site<'a>, kind: &str) -> Self {
        let others: Vec<String> = site
            .peers(&[])
            .map(|other| other.address.to_string())
            .collect();
        let ports: BTreeSet<String> = site
            .cluster
            .nodes
            .iter()
            .map(|node| node.ssh_port.to_string())
            .collect();
        let variables = format!(
            "export NODE={} ADDRESS={} PORT={} OTHERS={} SSH_PORTS={}\n",
            quote(&site.node().name),
            site.node().address,
            site.witness.port(site.spot.node),
            quote(&others.join(" ")),
            Vec::from_iter(ports).join(",")
        );
        Self {
            site,
            id: format!("{kind}.{}", site.spot.id),
            variables,
        }
    }

    /// Its commands see what the steps of the system file see, too.
    pub(super) fn like_steps(mut self) -> Self {
        if let Some(roles) = self.site.cluster.db.roles() {
            self.variables
                .insert_str(0, &roles.environment(self.site.node()));
        }
        self
    }

    /// Injects the fault; `proof` must succeed then.
    pub(super) async fn inject(&self, run: &str, undo: &str, proof: &str) -> Proof {
        self.start(run, undo).await?;
        self.site.spot.applied();
        self.expect(proof, true, "its proof fails").await?;
        Ok(format!("its proof succeeds on {}", self.site.node().name))
    }

    /// Undoes the fault; `proof` must fail then.
    pub(super) async fn heal(&self, proof: &str) -> Proof {
        let id = &self.id;
        self.site.run(&format!(
            "cd {COMMANDS} && [ -e undo.{id} ] || {{ echo 'it was undone before its time' >&2; exit 1; }}\n\
             sh undo.{id} >/dev/null || {{ echo 'what undoes it failed' >&2; exit 1; }}\n\
             timer=$(cat timer.{id}); rm -f undo.{id} timer.{id}\n\
             ! grep -qsF {id} /proc/$timer/cmdline || kill -TERM -$timer || true\n"
        )).await?;
        self.site.spot.applied();
        self.expect(proof, false, "its proof still succeeds")
            .await?;
        Ok(format!("its proof fails on {}", self.site.node().name))
    }

    /// Starts the lease, and then runs `run`.
    pub(super) async fn start(&self, run: &str, undo: &str) -> Result<(), Failure> {
        let later = quote(&format!(
            "sleep {}; [ -e undo.$0 ] && mv undo.$0 late.$0 && sh late.$0; rm -f late.$0 timer.$0",
            self.site.spot.lease().as_secs_f64()
        ));
        let (id, run, undo) = (&self.id, self.word(run), self.word(undo));
        let script = format!(
            "umask 022; mkdir -p {COMMANDS} && cd {COMMANDS} && (umask 077; printf %s {undo} >undo.{id}) || exit 1\n\
             setsid sh -c {later} {id} </dev/null >/dev/null 2>&1 &\n\
             echo $! >timer.{id}\n\
             (eval {run}) >/dev/null || {{ echo 'the command failed' >&2; exit 1; }}\n"
        );
        self.site.run(&script).await.map(drop)
    }

    /// Runs a command that must succeed, or must fail.
    pub(super) async fn expect(
        &self,
        command: &str,
        succeeds: bool,
        otherwise: &str,
    ) -> Result<(), Failure> {
        let not = if succeeds { "" } else { "!" };
        let script = format!(
            "umask 022; [ -d {COMMANDS} ] || mkdir -p {COMMANDS}; cd {COMMANDS} || exit 1\n\
             {not} (eval {}) >/dev/null || {{ echo {} >&2; exit 1; }}",
            self.word(command),
            quote(otherwise)
        );
        self.site.run(&script).await.map(drop)
    }

    fn word(&self, command: &str) -> String {
        quote(&format!(
            "{}{}\n",
            self.variables,
            crate::secrets::reveal(command)
        ))
    }
}
