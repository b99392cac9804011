//! Containers of Docker as nodes.
//!
//! `compose` reads a Compose file, `isolate` rewrites it so that it shares nothing with the user's own project, and
//! `project` starts and removes that. A [`Container`] is a node during a run, in such a project or in one that was
//! there before. Its network faults are the work of a `sidecar`.

mod build;
pub(crate) mod compose;
mod container;
pub(crate) mod credentials;
mod differences;
pub(crate) mod engine;
mod events;
mod fleet;
mod guardian;
pub(crate) mod heal;
pub(crate) mod in_lab;
mod isolate;
mod network;
pub(crate) mod project;
mod relay;
pub(crate) mod settings;
pub(crate) mod sidecar;
pub(crate) mod waiting;

pub(crate) use self::container::Container;
pub(crate) use self::fleet::{Opening, open, release};

/// Begins the container of a host that a run starts from a Compose file. No container can have such a name.
pub(crate) const SERVICE: &str = "service:";
