//! The command: parse, run, print, exit code.

use std::path::PathBuf;
use std::process::ExitCode;

#[global_allocator]
static ALLOCATOR: schism::judge::Allocator = schism::judge::Allocator;

/// Has the allocator give back large pieces of memory when they are freed. Otherwise it keeps more
/// and more of them, and judging a history takes up to a fifth more.
#[cfg(target_env = "gnu")]
fn give_memory_back() {
    const LARGE: i32 = 1 << 18;
    #[expect(unsafe_code, reason = "the allocator's settings have no safe wrapper")]
    // SAFETY: it only sets a number of the allocator, and no other thread runs yet.
    unsafe {
        libc::mallopt(libc::M_MMAP_THRESHOLD, LARGE)
    };
}

fn main() -> ExitCode {
    // A run uploads this program under that name.
    let name = PathBuf::from(std::env::args_os().next().unwrap_or_default());
    if name.ends_with("schism-node") {
        return fixtures::program::main(std::env::args().skip(1));
    }
    #[cfg(target_env = "gnu")]
    give_memory_back();
    // A panic is our own fault and says so with a code of its own; Rust's 101 must not leak.
    match std::panic::catch_unwind(schism::cli::main) {
        Ok(code) => ExitCode::from(code),
        Err(_) => ExitCode::from(schism::exit::INTERNAL),
    }
}
