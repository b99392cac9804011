//! Released items and file formats, converted at the edge.
//!
//! The released structs are exhaustive, so they cannot grow. Nothing in schism works on them: each is re-exported at
//! its released path, and turned into the private types before anything is done. Only those re-exports and
//! `trial::read` name this module.

pub(crate) mod functions;
pub(crate) mod moved;
pub(crate) mod nemesis;
pub(crate) mod older;
mod packing;
pub(crate) mod system;
pub(crate) mod trial;
