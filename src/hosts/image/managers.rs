//! The package managers that build a layer, and where each comes from on this machine.
//!
//! Distributions lack micromamba and a recent Go, so those are fetched into the cache of images.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use super::build::Builder;
use super::{ImageError, Recipe, key};
use crate::hosts::lab::place;
use crate::hosts::lab::tools::{find_tool, on_path, printed};

/// From this minor version on, Go fetches the toolchain that a module asks for.
const GO_MINOR: u32 = 21;
/// The conda project's library for Python, and a program that installs micromamba with it.
const RATTLER: &str = "py-rattler==0.30.2";
const INSTALL: &str = "
import asyncio, os, pathlib, sys, rattler
async def main(prefix: str, cache: pathlib.Path) -> None:
    found = await rattler.solve(['conda-forge'], ['micromamba'], gateway=rattler.Gateway(cache_dir=cache),
                                virtual_packages=rattler.VirtualPackage.detect())
    await rattler.install(found, prefix, cache_dir=cache, show_progress=False)
asyncio.run(main(sys.argv[1], pathlib.Path(sys.argv[2])))
os._exit(0)
";
const CONDA_FORGE: [&str; 3] = ["--override-channels", "--channel", "conda-forge"];

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, strum::IntoStaticStr)]
#[strum(serialize_all = "lowercase")]
pub(crate) enum Manager {
    #[strum(serialize = "apt-get")]
    Apt,
    Pip,
    Micromamba,
    Npm,
    Go,
    #[strum(serialize = "mvn")]
    Maven,
}

/// Where a package manager comes from.
pub(crate) enum Source {
    Installed(PathBuf),
    /// From conda-forge, by this `conda` or `mamba`.
    Conda(PathBuf),
    /// From conda-forge, by another manager.
    Through(Manager),
}

impl Recipe {
    /// The managers that it needs, with what each fetches.
    pub(crate) fn managers(&self) -> impl Iterator<Item = (Manager, &[String])> {
        [
            (Manager::Apt, &*self.packages),
            (Manager::Pip, &*self.wheels),
            (Manager::Micromamba, &*self.conda),
            (Manager::Npm, &*self.npm),
            (Manager::Go, &*self.go),
            (Manager::Maven, &*self.maven),
        ]
        .into_iter()
        .filter(|(_, names)| !names.is_empty())
    }
}

impl Manager {
    pub(crate) fn name(self) -> &'static str {
        self.into()
    }

    /// Downloads nothing.
    pub(crate) fn source(self) -> Result<Source, ImageError> {
        let installed = match self {
            Self::Apt => find_tool("apt-get")
                .filter(|_| find_tool("dpkg-deb").is_some() && Path::new(key::STATUS).exists()),
            Self::Pip => {
                on_path("python3").find(|python| printed(python, &["-c", "import pip"]).is_some())
            }
            Self::Go => on_path("go")
                .find(|go| printed(go, &["version"]).is_some_and(|text| is_recent_go(&text))),
            Self::Micromamba | Self::Npm | Self::Maven => on_path(self.name()).next(),
        };
        let through = |other: Self| other.source().ok().map(|_| Source::Through(other));
        let fetched = || match self {
            Self::Micromamba => on_path("mamba")
                .chain(on_path("conda"))
                .next()
                .map(Source::Conda)
                .or_else(|| through(Self::Pip)),
            Self::Go => through(Self::Micromamba),
            Self::Apt | Self::Pip | Self::Npm | Self::Maven => None,
        };
        let source = installed.map(Source::Installed).or_else(fetched);
        source.ok_or_else(|| self.missing())
    }

    pub(super) fn missing(self) -> ImageError {
        let pip = place::install("python3-pip");
        let (tool, what, how) = match self {
            Self::Apt => (
                "apt-get",
                "Debian packages",
                "use Debian, Ubuntu or schism's container image, or name conda packages, wheels, a directory or a program".to_owned(),
            ),
            Self::Pip => ("pip", "wheels", pip),
            Self::Micromamba => ("micromamba, conda or pip", "packages of conda-forge", pip),
            Self::Go => ("Go 1.21, conda or pip", "programs in Go", pip),
            Self::Npm => ("npm", "packages of npm", place::install("npm")),
            Self::Maven => ("mvn", "Java archives", place::install("maven")),
        };
        ImageError::MissingTool { tool, what, how }
    }
}

impl Builder<'_> {
    /// The program of a manager, which is fetched if need be. That of pip is Python.
    pub(super) fn manager(&mut self, manager: Manager) -> Result<Command, ImageError> {
        let name = manager.name();
        let prefix = self.cache.join("tools").join(name);
        let (program, complete) = (prefix.join("bin").join(name), prefix.join("complete"));
        let mut fetched = Command::new(program);
        fetched.env_remove("GOROOT");
        let mut install = match manager.source() {
            Ok(Source::Installed(program)) => return Ok(Command::new(program)),
            _ if complete.exists() => return Ok(fetched),
            Err(missing) => return Err(missing),
            Ok(Source::Conda(conda)) => {
                let mut create = Command::new(conda);
                create.args(["create", "--yes", name]).args(CONDA_FORGE);
                create.arg("--prefix").arg(&prefix);
                create
            }
            Ok(Source::Through(Manager::Pip)) => self.rattler(&prefix)?,
            Ok(Source::Through(_)) => self.create(&prefix, &format!("go-nocgo>=1.{GO_MINOR}"))?,
        };
        (self.progress)(&format!("downloading {name} from conda-forge"));
        let failed = |error| ImageError::step(format!("write {}", prefix.display()), error);
        super::remove(&prefix).map_err(failed)?;
        self.run(&mut install, &format!("download {name} from conda-forge"))?;
        fs::write(complete, "").map_err(failed)?;
        Ok(fetched)
    }

    /// The Python that will import the layer's wheels.
    pub(super) fn interpreter(&self) -> Result<PathBuf, ImageError> {
        self.python.program().ok_or_else(|| Manager::Pip.missing())
    }

    /// pip for that Python, which may have none installed.
    pub(super) fn pip(&mut self) -> Result<Command, ImageError> {
        let python = self.interpreter()?;
        if printed(&python, &["-c", "import pip"]).is_some() {
            let mut pip = Command::new(python);
            pip.args(["-m", "pip"]);
            return Ok(pip);
        }
        // The pip that it bundles comes first, since that of an older Python may not run on it.
        let venv = self.cache.join(format!("tools/pip-{}", self.python.abi()));
        let (bundled, words) = (
            venv.join("bin/python"),
            ["-m", "pip", "--python", &python.to_string_lossy()],
        );
        let works = || printed(&bundled, &[&words[..], &["--version"]].concat()).is_some();
        let make =
            || printed(&python, &["-m", "venv", "--clear", &venv.to_string_lossy()]).is_some();
        let mut pip = match works() || make() && works() {
            true => Command::new(&bundled),
            false => self.manager(Manager::Pip)?,
        };
        pip.args(words);
        Ok(pip)
    }

    /// The command that installs a package of conda-forge.
    pub(super) fn create(&mut self, prefix: &Path, package: &str) -> Result<Command, ImageError> {
        let mut create = self.manager(Manager::Micromamba)?;
        create
            .args(["create", "--yes", "--no-rc", "--no-env"])
            .args(CONDA_FORGE)
            .arg("--root-prefix")
            .arg(self.cache.join("conda"))
            .arg("--prefix")
            .args([prefix.as_os_str(), package.as_ref()]);
        Ok(create)
    }

    fn rattler(&mut self, prefix: &Path) -> Result<Command, ImageError> {
        let library = self.cache.join("tools/rattler");
        (self.progress)(&format!("downloading {RATTLER}, to reach conda-forge"));
        let mut pip = self.manager(Manager::Pip)?;
        pip.args(["-m", "pip", "install", "--quiet", "--no-input", "--upgrade"])
            .args(["--disable-pip-version-check", RATTLER, "--target"])
            .arg(&library);
        self.run(&mut pip, &format!("download {RATTLER}"))?;
        let mut python = self.manager(Manager::Pip)?;
        python
            .args(["-c", INSTALL])
            .args([prefix, &library.join("cache")])
            .current_dir(&library);
        Ok(python)
    }
}

/// Reads `go version go1.19.8 linux/amd64`.
fn is_recent_go(version: &str) -> bool {
    let (_, rest) = version.split_once("go1.").unwrap_or_default();
    let minor = rest.split(|c: char| !c.is_ascii_digit()).next();
    minor.and_then(|minor| minor.parse().ok()) >= Some(GO_MINOR)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_go_that_cannot_fetch_toolchains_is_too_old() {
        assert!(!is_recent_go("go version go1.19.8 linux/amd64"));
        assert!(!is_recent_go("go version go1.9 linux/amd64"));
        assert!(!is_recent_go(""));
        assert!(is_recent_go("go version go1.21rc2 linux/amd64"));
        assert!(is_recent_go("go version go1.24.4 linux/arm64"));
    }
}
