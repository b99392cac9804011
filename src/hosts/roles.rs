//! A system whose nodes differ in their roles and processes.

use super::{Job, Node, Processes};

/// Its parts, by name.
pub trait Roles: Send + Sync {
    /// One process of a role.
    fn process(&self, name: &str) -> Option<&dyn Processes>;

    /// Which of these nodes leads a role, by position.
    fn leader_of<'a>(&'a self, role: &'a str, nodes: &'a [Node]) -> Job<'a, Option<usize>>;

    /// Shell text that gives a command on this node the variables, the directory and the programs of its steps.
    fn environment(&self, node: &Node) -> String;
}
