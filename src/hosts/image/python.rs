//! The Python that will import a layer's wheels. A compiled wheel fits only one version.

use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use crate::hosts::lab::tools;

#[derive(Clone, Copy, Debug)]
pub(crate) enum Python {
    OfNodes,
    /// The first on the path.
    OfClients,
}

impl Python {
    pub(super) fn program(self) -> Option<PathBuf> {
        match self {
            Self::OfNodes => tools::python(),
            Self::OfClients => tools::on_path("python3").next().or_else(tools::python),
        }
    }

    /// The directory of the real interpreter, if the program is the shim of a version manager. A shim starts dozens of processes
    /// each time, and chooses the version by the `place` in which it starts.
    pub(crate) fn behind_shim(self, place: &Path) -> Option<PathBuf> {
        const ASK: &str = r#"cd "$1" && exec "$0" -c 'import sys; print(sys.executable)'"#;
        let program = self.program()?;
        let words = ["-c", ASK, program.to_str()?, place.to_str()?];
        let real = tools::printed(Path::new("/bin/sh"), &words)?;
        let directory = Path::new(real.trim_end()).parent()?;
        (program.parent() != Some(directory)).then(|| directory.to_owned())
    }

    /// Such as `cpython-311`; empty without a Python.
    pub(super) fn abi(self) -> &'static str {
        const ASK: &str = "import sys; print(sys.implementation.cache_tag + sys.abiflags, end='')";
        static KNOWN: [OnceLock<String>; 2] = [const { OnceLock::new() }; 2];
        let ask = || tools::printed(&self.program()?, &["-Sc", ASK]);
        KNOWN[self as usize].get_or_init(|| ask().unwrap_or_default())
    }
}
