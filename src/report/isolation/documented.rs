//! What the makers of databases document about their isolation levels.

use checkers::{Level, Verdict};

use crate::report::html::is_fault;
use crate::report::verdict::RunVerdict;
use crate::report::words::spaced;

/// The assessment where no documented level can be compared with the verdict.
pub(crate) const UNKNOWN: &str = "schism does not know whether the makers document this behaviour.";

/// A statement of the makers about one value of the option `isolation`.
pub(crate) struct Documented {
    systems: &'static [&'static str],
    configured: &'static str,
    /// The level that the quotation defines, if it defines one.
    pub(super) level: Option<Level>,
    quote: &'static str,
    source: &'static str,
}

const POSTGRESQL: &[&str] = &["postgresql", "patroni"];
const POSTGRESQL_MANUAL: &str = "https://www.postgresql.org/docs/15/transaction-iso.html";

static STATEMENTS: [Documented; 4] = [
    Documented {
        systems: POSTGRESQL,
        configured: "read committed",
        level: Some(Level::ReadCommitted),
        quote: "When a transaction uses this isolation level, a SELECT query (without a FOR \
                UPDATE/SHARE clause) sees only data committed before the query began […] two \
                successive SELECT commands can see different data, even though they are within a \
                single transaction",
        source: POSTGRESQL_MANUAL,
    },
    Documented {
        systems: POSTGRESQL,
        configured: "repeatable read",
        level: Some(Level::Snapshot),
        quote: "The Repeatable Read isolation level is implemented using a technique known in \
                academic database literature and in some other database products as Snapshot \
                Isolation.",
        source: POSTGRESQL_MANUAL,
    },
    Documented {
        systems: POSTGRESQL,
        configured: "serializable",
        level: Some(Level::Serializable),
        quote: "This level emulates serial transaction execution for all committed transactions; \
                as if transactions had been executed one after another, serially, rather than \
                concurrently.",
        source: POSTGRESQL_MANUAL,
    },
    Documented {
        systems: &["mariadb", "galera"],
        configured: "repeatable read",
        level: None,
        quote: "All consistent reads within the same transaction read the snapshot established by \
                the first read.",
        source: "https://mariadb.com/docs/server/reference/sql-statements/transactions/transactions-repeatable-read",
    },
];

impl Documented {
    pub(crate) fn find(system: &str, configured: &str) -> Option<&'static Self> {
        STATEMENTS.iter().find(|statement| {
            statement.systems.contains(&system)
                && statement.configured.eq_ignore_ascii_case(configured)
        })
    }

    pub(crate) fn quotation(&self) -> String {
        format!(
            "Their documentation says: “{}” ({})",
            self.quote, self.source
        )
    }

    /// Whether the runs stayed within the documented level.
    pub(crate) fn assess(&self, runs: &[RunVerdict]) -> String {
        let Some(level) = self.level.map(Level::name) else {
            return UNKNOWN.into();
        };
        let verdicts = runs.iter().map(|run| {
            let claim = run.claims.iter().find(|claim| claim.claim == level);
            claim.map_or(Verdict::Undecided, |claim| claim.verdict)
        });
        let mut faults = runs.iter().flat_map(|run| &run.faults);
        let has_faults = faults.any(|fault| is_fault(&fault.fault));
        let level = spaced(level);
        match verdicts.max() {
            Some(Verdict::Held) => {
                format!("This is documented behaviour: the makers promise {level}, which held.")
            }
            // An asynchronous failover loses commits by design, and that violates every level.
            Some(Verdict::Violated) if has_faults => format!(
                "The makers promise {level}, which is violated. The run had faults, for which \
                 they may document exceptions."
            ),
            Some(Verdict::Violated) => format!(
                "This contradicts the documentation: the makers promise {level}, which is violated."
            ),
            Some(Verdict::Undecided) | None => {
                format!("The makers promise {level}, which this check did not decide.")
            }
        }
    }
}
