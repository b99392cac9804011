//! The steps of a simulated system file: `ready`, and an action that does nothing.

use std::sync::Mutex;
use std::time::Duration;

use crate::hosts::health::{Condition, Health, Member};
use crate::hosts::procedures::{Act, Build, Procedures};
use crate::hosts::{Job, Node};

/// Whether each node is ready.
pub(super) struct Steps(pub Mutex<Vec<bool>>);

fn done<'a, T: Send + 'a>(result: T) -> Job<'a, T> {
    Box::pin(std::future::ready(Ok(result)))
}

impl Procedures for Steps {
    fn health<'a>(&'a self, nodes: &'a [Node], _: &'a str) -> Job<'a, Health> {
        let all = nodes
            .iter()
            .zip(self.0.lock().expect("it has one thread").clone());
        done(Health(Vec::from_iter(all.map(|(node, is_ready)| Member {
            name: node.name.to_string(),
            group: Some(0),
            condition: if is_ready {
                Condition::Well
            } else {
                Condition::NotReady("it is down".to_owned())
            },
            state: None,
        }))))
    }
    fn has(&self, act: &Act) -> bool {
        matches!(act, Act::Action(_))
    }
    fn actions(&self) -> Vec<(String, bool)> {
        vec![("compact".to_owned(), false)]
    }
    fn changes_by_restart(&self) -> bool {
        false
    }
    fn take<'a>(&'a self, _: &'a Act, _: &'a Node, _: usize) -> Job<'a, ()> {
        done(())
    }
    fn successes(&self, _: &Act) -> usize {
        0
    }
    fn rejoin<'a>(&'a self, _: &'a [Node]) -> Job<'a, ()> {
        done(())
    }
    fn prepare_final_reads<'a>(&'a self, _: &'a [Node]) -> Job<'a, ()> {
        done(())
    }
    fn refusal(&self, _: usize, _: Duration) -> Job<'_, Option<String>> {
        done(None)
    }
    fn members<'a>(&'a self, _: &'a Node) -> Option<Job<'a, Vec<String>>> {
        None
    }
    fn replica<'a>(&'a self, _: &'a Node) -> Job<'a, Option<String>> {
        done(None)
    }
    fn local_reads<'a>(&'a self, _: &'a Node, _: usize) -> Job<'a, Option<String>> {
        done(None)
    }
    fn adopt(&self, _: usize) {}
    fn renew_clients(&self) {}
    fn diagnose<'a>(&'a self, _: &'a Node) -> Job<'a, ()> {
        done(())
    }
    fn empty<'a>(&'a self, _: &'a Node) -> Job<'a, ()> {
        unreachable!("the file has no step leave")
    }
    fn build<'a>(&'a self, _: &'a Node) -> Job<'a, Build> {
        unreachable!("the file has no old version")
    }
    fn fetch_backup<'a>(&'a self, _: &'a [Node]) -> Job<'a, ()> {
        unreachable!("the file has no step backup")
    }
    fn restore<'a>(&'a self, _: &'a [Node], _: usize) -> Job<'a, ()> {
        unreachable!("the file has no step restore")
    }
}
