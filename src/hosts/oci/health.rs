//! Health checks, at the times at which an engine runs them.

use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};
use serde_json::Value as Data;

use super::words;

/// The defaults of the Dockerfile reference.
const INTERVAL: Duration = Duration::from_secs(30);
const TIMEOUT: Duration = Duration::from_secs(30);
const START_INTERVAL: Duration = Duration::from_secs(5);
const RETRIES: u64 = 3;

/// What is left out comes from the image, or else has its default.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Check {
    /// An empty one turns that of the image off.
    command: Option<Vec<String>>,
    interval: Option<Duration>,
    timeout: Option<Duration>,
    start_period: Option<Duration>,
    start_interval: Option<Duration>,
    retries: Option<u64>,
}

fn command(test: &Data) -> Option<Vec<String>> {
    let shell = |line: &str| ["/bin/sh", "-c", line].map(str::to_owned).to_vec();
    test.as_str().map(shell).or_else(|| {
        words(test)?
            .split_first()
            .map(|(kind, rest)| match &**kind {
                "CMD-SHELL" => shell(&rest.join(" ")),
                _ => rest.to_vec(),
            })
    })
}

/// Images write nanoseconds, and Compose writes a text such as `1m30s`. Zero stands for the default.
fn time(written: &Data) -> Option<Duration> {
    let of_text = || humantime_serde::re::humantime::parse_duration(written.as_str()?).ok();
    let time = written.as_u64().map(Duration::from_nanos).or_else(of_text);
    time.filter(|time| !time.is_zero())
}

impl Check {
    pub(crate) fn of_service(check: &Data) -> Self {
        Self {
            command: (check["disable"] == true)
                .then(Vec::new)
                .or(command(&check["test"])),
            interval: time(&check["interval"]),
            timeout: time(&check["timeout"]),
            start_period: time(&check["start_period"]),
            start_interval: time(&check["start_interval"]),
            retries: check["retries"].as_u64(),
        }
    }

    pub(super) fn completed(self, of_image: &Data) -> Self {
        Self {
            command: self.command.or(command(&of_image["Test"])),
            interval: self.interval.or(time(&of_image["Interval"])),
            timeout: self.timeout.or(time(&of_image["Timeout"])),
            start_period: self.start_period.or(time(&of_image["StartPeriod"])),
            start_interval: self.start_interval.or(time(&of_image["StartInterval"])),
            retries: self.retries.or(of_image["Retries"].as_u64()),
        }
    }

    pub(super) fn command(&self) -> &[String] {
        self.command.as_deref().unwrap_or_default()
    }

    pub(super) fn timeout(&self) -> Duration {
        self.timeout.unwrap_or(TIMEOUT)
    }

    fn is_starting(&self, age: Duration) -> bool {
        self.start_period.is_some_and(|period| age < period)
    }

    /// How long a container of this age waits for its next check.
    fn pause(&self, age: Duration) -> Duration {
        match self.is_starting(age) {
            true => self.start_interval.unwrap_or(START_INTERVAL),
            false => self.interval.unwrap_or(INTERVAL),
        }
    }
}

/// The checks of a container that has not been healthy yet.
pub(super) struct Probation<'a> {
    check: &'a Check,
    started: Instant,
    pub due: Instant,
    /// Those in the start period do not count.
    failures: u64,
    /// Why the last check failed.
    pub why: Option<String>,
}

impl<'a> Probation<'a> {
    pub(super) fn new(check: &'a Check, started: Instant) -> Self {
        Self {
            check,
            started,
            due: started + check.pause(Duration::ZERO),
            failures: 0,
            why: None,
        }
    }

    pub(super) fn fail(&mut self, now: Instant, why: String) {
        self.failures += u64::from(!self.check.is_starting(self.due - self.started));
        (self.due, self.why) = (now + self.check.pause(now - self.started), Some(why));
    }

    pub(super) fn is_unhealthy(&self) -> bool {
        self.failures
            >= self
                .check
                .retries
                .filter(|count| *count > 0)
                .unwrap_or(RETRIES)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn checks_wait_for_their_interval_and_count_only_after_the_start_period() {
        let seconds_until_unhealthy = |of_service: Data, of_image: Data| {
            let (check, started) = (
                Check::of_service(&of_service).completed(&of_image),
                Instant::now(),
            );
            let (mut probation, mut times) = (Probation::new(&check, started), Vec::new());
            while !probation.is_unhealthy() {
                times.push((probation.due - started).as_secs());
                probation.fail(probation.due, String::new());
            }
            times
        };
        assert_eq!(seconds_until_unhealthy(json!({}), json!({})), [30, 60, 90]);
        assert_eq!(
            seconds_until_unhealthy(
                json!({"start_period": "12s", "retries": 2}),
                json!({"Interval": 20_000_000_000_u64, "Retries": 9})
            ),
            [5, 10, 15, 35]
        );
    }
}
