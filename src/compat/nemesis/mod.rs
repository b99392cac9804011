//! The released faults, and the API that injects one at a time.

#[deprecated(note = "runs inject faults concurrently; describe them in a `trial::Plan`")]
pub mod faults;
#[deprecated(note = "runs inject faults concurrently; describe them in a `trial::Plan`")]
pub mod hosts;
mod orders;
pub mod schedule;
