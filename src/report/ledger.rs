//! The fate of each write, as comma-separated values.

use std::io::{self, Write};
use std::path::Path;

use checkers::calls::Calls;
use checkers::loss::{self, Fate};

use crate::store::{self, StoreError};

/// The run's own table: all that is neither there nor rightly replaced.
pub(crate) const LEDGER: &str = "ledger.csv";

/// Writes the rows whose fate is `wanted`.
pub(crate) fn write(
    calls: &Calls,
    out: &mut dyn Write,
    wanted: impl Fn(Fate) -> bool,
) -> io::Result<()> {
    let ledger = loss::ledger(calls);
    loss::write_csv(ledger.rows().filter(|row| wanted(row.fate)), out)
}

/// Writes the table of a run to its directory.
pub(crate) fn write_to(calls: &Calls, directory: &Path) -> Result<(), StoreError> {
    let wanted = |fate| !matches!(fate, Fate::Present | Fate::Replaced);
    store::write_with(&directory.join(LEDGER), |out| write(calls, out, wanted))
}
