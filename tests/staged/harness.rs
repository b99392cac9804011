//! Runs each test on the only thread of a process of its own.

use std::process::{Command, ExitCode};

use libtest_mimic::{Arguments, Completion, Trial};
use schism::consent::Consent;
use schism::hosts::lab::{self, Entered, Lab, LabSpec};
use schism::hosts::{Node, connect, remote};

pub(crate) struct Test {
    name: String,
    /// Why it cannot run here, if it cannot.
    lacks: fn() -> Option<&'static str>,
    run: Box<dyn FnOnce() + Send>,
}

impl Test {
    pub(crate) fn new(name: &str, run: impl FnOnce() + Send + 'static) -> Self {
        Self {
            name: name.to_owned(),
            lacks: || None,
            run: Box::new(run),
        }
    }

    pub(crate) fn unless(self, lacks: fn() -> Option<&'static str>) -> Self {
        Self { lacks, ..self }
    }
}

/// A slice of these functions, each with its name.
macro_rules! by_name {
    ($($test:ident),* $(,)?) => {
        &[$((stringify!($test), $test)),*]
    };
}
pub(crate) use by_name;

/// Runs the tests of these modules that the command line asks for.
pub(crate) fn run(modules: impl IntoIterator<Item = (&'static str, Vec<Test>)>) -> ExitCode {
    let mut arguments = Arguments::from_args();
    arguments.test_threads = Some(1);
    let is_alone = arguments.exact && arguments.filter.is_some();
    let mut trials = Vec::new();
    for (module, tests) in modules {
        for Test { name, lacks, run } in tests {
            let name = format!("{module}::{name}");
            let trial = Trial::ignorable_test(name.clone(), move || {
                match lacks() {
                    Some(why) => return Ok(Completion::ignored_with(why)),
                    None if is_alone => run(),
                    None => {
                        let mut alone = Command::new(std::env::current_exe()?);
                        assert!(
                            alone
                                .args(["--exact", "--quiet", &name])
                                .status()?
                                .success()
                        );
                    }
                }
                Ok(Completion::Completed)
            });
            // nextest learns from the list what is ignored.
            trials.push(trial.with_ignored_flag(arguments.list && lacks().is_some()));
        }
    }
    libtest_mimic::run(&arguments, trials).exit_code()
}

/// Enters a lab. The process that waits outside ends with the exit code of the one inside.
pub(crate) fn enter(spec: &LabSpec) -> Lab {
    match lab::enter(spec) {
        Ok(Entered::Inside(lab)) => lab,
        Ok(Entered::Outside(code)) => std::process::exit(code.into()),
        Err(error) => panic!("there is no lab: failed to {error}"),
    }
}

pub(crate) fn nodes(lab: &Lab) -> Vec<Node> {
    connect::nodes(lab.hosts(), Consent::given()).expect("the lab's addresses are numbers")
}

/// Runs a script as root on a node, where it must succeed; returns what it printed.
pub(crate) async fn on(node: &Node, script: &str) -> String {
    let command = remote::Command::shell(script).as_root();
    let done = node.remote.run(&command).await;
    let done = done.unwrap_or_else(|error| panic!("failed to {error}"));
    done.stdout.trim().to_owned()
}

pub(crate) fn say(text: &str) {
    println!("{text}");
}
