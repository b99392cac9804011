//! For tests that must enter a lab before there is a second thread, or that cannot run everywhere.

use std::process::ExitCode;
use std::sync::Arc;

use libtest_mimic::{Arguments, Completion, Trial};

/// The one lack that CI accepts.
pub(crate) const NO_ENGINE: &str = "there is no Docker engine";

/// Runs the tests that the command line asks for, one after another on this thread.
///
/// `lacks` says why a test cannot run here: it is then ignored, or fails in CI. `prepare` gets the
/// names of those that will run, if any, and returns the function that runs one or panics.
pub(crate) fn run<'a, Test: Fn(&str) + Send + Sync + 'static>(
    names: impl IntoIterator<Item = &'a str>,
    lacks: impl Fn(&str) -> Option<&'static str>,
    prepare: impl FnOnce(&[&'a str]) -> Test,
) -> ExitCode {
    let mut arguments = Arguments::from_args();
    arguments.test_threads = Some(1);
    let names: Vec<&str> = names.into_iter().collect();
    let mut chosen = names.clone();
    chosen.retain(|&name| {
        let is_left_out = arguments.is_filtered_out(&Trial::test(name, || Ok(())));
        !arguments.list && !is_left_out && lacks(name).is_none()
    });
    let test = Arc::new((!chosen.is_empty()).then(|| prepare(&chosen)));
    let is_ci = std::env::var("CI").is_ok_and(|ci| ci == "true");
    let trial = |name: &str| {
        let (test, why, name) = (Arc::clone(&test), lacks(name), name.to_owned());
        Trial::ignorable_test(name.clone(), move || match why {
            Some(why) if is_ci && why != NO_ENGINE => Err(why.into()),
            Some(why) => Ok(Completion::ignored_with(why)),
            None => {
                Option::as_ref(&test).expect("it was prepared")(&name);
                Ok(Completion::Completed)
            }
        })
    };
    libtest_mimic::run(&arguments, names.into_iter().map(trial).collect()).exit_code()
}

#[expect(clippy::allow_attributes, reason = "it is dead in some tests only")]
#[allow(dead_code, reason = "some tests have nothing to say")]
#[expect(clippy::print_stdout, reason = "it is output of a test")]
pub(crate) fn say(text: &str) {
    println!("{text}");
}
