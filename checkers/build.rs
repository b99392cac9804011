//! Copies the checkers' pages for embedding. Only a release watches them: a development build reads
//! them from the source tree, so an edit needs no rebuild.

use std::error::Error;
use std::path::Path;
use std::{env, fs};

#[expect(clippy::disallowed_methods, reason = "it is no checker")]
fn main() -> Result<(), Box<dyn Error>> {
    let pages = Path::new(&env::var("CARGO_MANIFEST_DIR")?).join("pages");
    let out = env::var("OUT_DIR")?;
    for page in fs::read_dir(&pages)? {
        let page = page?;
        fs::write(
            Path::new(&out).join(page.file_name()),
            fs::read(page.path())?,
        )?;
    }
    if env::var("PROFILE")? == "release" {
        println!("cargo::rerun-if-changed=pages");
    } else {
        // A new page comes with a new line there.
        println!("cargo::rerun-if-changed=src/list.rs");
        println!("cargo::rustc-env=CHECKERS_PAGES={}", pages.display());
    }
    Ok(())
}
