//! The guarantees of sessions: against their definitions, against imagined stores, and by laws.

pub(crate) mod definitions;
mod laws;
mod made;
mod oracle;
mod systems;
