//! Banks whose total stays; the page is `checkers/pages/bank.md`.

use std::cell::LazyCell;

use rustc_hash::FxHashMap;

use crate::by_object::ObjectChecker;
use crate::calls::objects::{Object, Unreadable};
use crate::calls::operations::Role;
use crate::calls::{Calls, NEVER, Rank};
use crate::findings::Findings;
use crate::history::Kind;
use crate::history::dictionary::{Interned, NIL};

/// Every read of all accounts adds up to the same total, and shows the same accounts.
#[derive(Clone, Debug, Default)]
pub struct Bank {
    /// What all accounts hold together, if that is known from elsewhere.
    pub total: Option<i64>,
    /// The names of all accounts, if they are known from elsewhere.
    pub accounts: Option<Vec<String>>,
}

/// No account was ever seen below zero.
#[derive(Clone, Copy, Debug, Default)]
pub struct Overdraft;

/// What a read showed.
#[derive(Clone, Copy, Debug)]
struct Seen {
    call: u32,
    /// The place of its set of accounts.
    accounts: usize,
    sum: i128,
    /// An account below zero, by the number of its name, and its balance.
    negative: Option<(u32, i64)>,
}

#[derive(Clone, Copy, Debug)]
struct Transfer {
    call: u32,
    amount: i64,
}

/// The calls of one bank that can be read.
#[derive(Debug, Default)]
struct Ledger {
    reads: Vec<Seen>,
    transfers: Vec<Transfer>,
    sets: Sets,
}

/// Different sets of accounts, each by the numbers of the names in their order.
#[derive(Debug, Default)]
struct Sets {
    list: Vec<Vec<u32>>,
    places: FxHashMap<Vec<u32>, usize>,
}

impl Sets {
    fn place(&mut self, set: Vec<u32>) -> usize {
        // Nearly always it is the set of the read before.
        if self.list.last() == Some(&set) {
            return self.list.len() - 1;
        }
        *self.places.entry(set).or_insert_with_key(|set| {
            self.list.push(set.clone());
            self.list.len() - 1
        })
    }
}

/// What the two accounts of a transfer are called, that from which it is taken first.
const ENDS: [[&str; 2]; 4] = [
    ["from", "to"],
    ["debit", "credit"],
    ["debit-acct", "credit-acct"],
    ["debit-account", "credit-account"],
];

/// The amount of `{from, to, amount}`, or of one of the other [`ENDS`].
fn amount(calls: &Calls, number: u32) -> Option<i64> {
    let is_account = |name: &str| {
        let account = calls
            .part(number, name)
            .map(|account| calls.values.get(account));
        matches!(account, Some(Interned::Int(_) | Interned::Str(_)))
    };
    let amount = calls.int(calls.part(number, "amount")?)?;
    let is_whole = |ends: &[&str; 2]| ends.iter().all(|name| is_account(name));
    ENDS.iter().any(is_whole).then_some(amount)
}

impl Ledger {
    /// Reads one bank, and counts what cannot be read.
    fn of(object: &Object<'_>, findings: &mut Findings) -> Self {
        let history = object.history;
        let mut ledger = Self::default();
        let mut unreadable = Vec::new();
        // Before that, the accounts may not exist yet.
        let opened = object
            .with_role(Role::Transfer)
            .find(|call| history.is_ok(*call));
        let opened = opened.map_or(NEVER, |call| history.ends[call as usize]);
        for call in object
            .with_role(Role::Read)
            .filter(|call| history.is_ok(*call))
        {
            match ledger.sets.read(history, call) {
                Some(seen) => ledger.reads.push(seen),
                None if history.result(call) == NIL && history.begins[call as usize] <= opened => {}
                None => unreadable.push(call),
            }
        }
        for call in object.with_role(Role::Transfer) {
            match amount(history, history.argument[call as usize]) {
                Some(amount) => ledger.transfers.push(Transfer { call, amount }),
                None => unreadable.push(call),
            }
        }
        // Where nothing is moved and no balances are read, there is no bank.
        if !ledger.reads.is_empty() || !ledger.transfers.is_empty() {
            findings.count("unreadable", unreadable.len());
            for call in unreadable {
                findings.unexplained.add(
                    call,
                    "a bank needs transfers {from, to, amount} and reads {account: balance}",
                );
            }
            findings.count("reads", ledger.reads.len());
            findings.count("transfers", ledger.transfers.len());
        }
        ledger
    }

    /// When the first transfer that may have happened began.
    fn first_transfer(&self, calls: &Calls) -> Rank {
        let may = |transfer: &&Transfer| calls.outcome[transfer.call as usize] != Kind::Fail;
        let first = self.transfers.iter().find(may);
        first.map_or(NEVER, |first| calls.begins[first.call as usize])
    }

    /// The first read that was over before any transfer began, or one that shows what most do.
    fn usual(&self, calls: &Calls) -> Option<&Seen> {
        let first = self.first_transfer(calls);
        let early = self
            .reads
            .iter()
            .find(|seen| calls.ends[seen.call as usize] < first);
        early.or_else(|| {
            let mut counts: FxHashMap<(usize, i128), usize> = FxHashMap::default();
            for seen in &self.reads {
                *counts.entry((seen.accounts, seen.sum)).or_default() += 1;
            }
            let most = counts.values().max()?;
            let of = |seen: &&Seen| counts.get(&(seen.accounts, seen.sum)) == Some(most);
            self.reads.iter().find(of)
        })
    }

    /// By amount: the transfer that moves it, if it is the only one.
    fn only_transfers(&self) -> FxHashMap<i128, Option<u32>> {
        let mut only: FxHashMap<i128, Option<u32>> = FxHashMap::default();
        for transfer in &self.transfers {
            let amount = i128::from(transfer.amount).abs();
            let same = only.entry(amount);
            same.and_modify(|only| *only = None)
                .or_insert(Some(transfer.call));
        }
        only
    }
}

impl Sets {
    /// What a read showed: a map from account to balance, nil where there is none.
    fn read(&mut self, calls: &Calls, call: u32) -> Option<Seen> {
        let Interned::Map(parts) = calls.values.get(calls.result(call)) else {
            return None;
        };
        let mut accounts = Vec::with_capacity(parts.len() / 2);
        let (mut sum, mut negative) = (0, None);
        for part in parts.as_chunks::<2>().0 {
            match calls.values.get(part[1]) {
                Interned::Nil => continue,
                Interned::Int(balance) => {
                    sum += i128::from(balance);
                    if balance < 0 {
                        negative.get_or_insert((part[0], balance));
                    }
                }
                _ => return None,
            }
            accounts.push(part[0]);
        }
        Some(Seen {
            call,
            accounts: self.place(accounts),
            sum,
            negative,
        })
    }
}

/// Why a claim about banks is undecided, if calls are missing.
fn lacks_banks(count: &dyn Fn(&str) -> usize) -> Option<String> {
    (count("reads") == 0).then(|| "needs reads that return the balance of every account".to_owned())
}

fn text(calls: &Calls, name: u32) -> String {
    match calls.values.get(name) {
        Interned::Str(text) => text.to_owned(),
        _ => calls.value(name).to_string(),
    }
}

impl ObjectChecker for Bank {
    const NAME: &'static str = "bank";
    const OBJECTS: &'static str = "banks";
    const NEEDS: &'static str = "reads of balances, and transfers";
    const COUNTS_CONTRADICTIONS: bool = true;
    const FIGURES: &'static [&'static str] = &[
        "reads",
        "reads_with_power",
        "transfers",
        "wrong_reads",
        "half_transfers_named",
    ];
    type Memory = ();

    fn judges(&self, object: &Object<'_>) -> bool {
        object.has_any(&[Role::Read, Role::Transfer])
    }

    fn check_object(
        &self,
        bank: &Object<'_>,
        (): &mut (),
        findings: &mut Findings,
    ) -> Result<(), Unreadable> {
        let history = bank.history;
        let ledger = Ledger::of(bank, findings);
        let Some(usual) = ledger.usual(history) else {
            return Ok(());
        };
        let names = |set: &[u32]| set.iter().map(|&name| text(history, name)).collect();
        let all = self.accounts.clone();
        let all: Vec<String> = all.unwrap_or_else(|| names(&ledger.sets.list[usual.accounts]));
        let total = self.total.map_or(usual.sum, i128::from);
        findings.largest("total", u64::try_from(total).unwrap_or(0));
        // The read that shows what is right, unless all of it was given.
        let is_given = self.total.is_some() && self.accounts.is_some();
        let shown_by = (!is_given).then_some(usual.call);
        // By place of a set of accounts: what is wrong with it.
        let sets = ledger.sets.list.iter();
        let wrong_sets: Vec<_> = sets.map(|set| wrong_accounts(&all, &names(set))).collect();
        let only_transfers = LazyCell::new(|| ledger.only_transfers());
        let began = ledger.first_transfer(history);
        for seen in &ledger.reads {
            let ended = history.ends[seen.call as usize];
            let is_compared = shown_by != Some(seen.call) && ended >= began;
            let has_power = is_compared || self.total.is_some();
            findings.count("reads_with_power", usize::from(has_power));
            let odd = seen.sum - total;
            if let Some((name, conclusion)) = &wrong_sets[seen.accounts] {
                findings.count("wrong_reads", 1);
                findings.violation(bank, name, || {
                    let proof = shown_by.into_iter().chain([seen.call]);
                    (proof.collect(), conclusion.clone())
                });
            } else if odd != 0 {
                findings.count("wrong_reads", 1);
                let half = only_transfers.get(&odd.abs()).copied().flatten();
                let half = half.filter(|half| history.begins[*half as usize] <= ended);
                findings.count("half_transfers_named", usize::from(half.is_some()));
                findings.violation(bank, "wrong-total", || {
                    let proof = shown_by.into_iter().chain(half).chain([seen.call]);
                    (proof.collect(), wrong_total(history, total, odd, half))
                });
            }
        }
        Ok(())
    }

    fn lacks(&self, count: &dyn Fn(&str) -> usize) -> Option<String> {
        lacks_banks(count).or_else(|| {
            let why = "needs two reads of all accounts, one of which ends after the first transfer began, \
             or the total, as in bank:total=100";
            (count("reads_with_power") == 0).then(|| why.to_owned())
        })
    }
}

/// The anomaly of a read that shows other accounts than there are, and a sentence.
fn wrong_accounts(all: &[String], shown: &[String]) -> Option<(&'static str, String)> {
    if let Some(missing) = all.iter().find(|name| !shown.contains(name)) {
        return Some(("missing-account", format!("Account {missing} is missing.")));
    }
    let extra = shown.iter().find(|name| !all.contains(name))?;
    let conclusion = format!("The read returned account {extra}, which does not exist.");
    Some(("extra-account", conclusion))
}

/// Balances that add up to too much or too little, as if half of a transfer had not happened.
fn wrong_total(calls: &Calls, total: i128, odd: i128, half: Option<u32>) -> String {
    let (word, there, missing) = if odd < 0 {
        ("little", "the debit", "the credit")
    } else {
        ("much", "the credit", "the debit")
    };
    let (sum, odd) = (total + odd, odd.abs());
    let mut conclusion =
        format!("The balances add up to {sum} instead of {total}: {odd} too {word}.");
    if let Some(half) = half {
        conclusion += &format!(
            " Only the transfer by {} moves {odd}, so the read probably saw {there} without \
             {missing}.",
            calls.process(half)
        );
    }
    conclusion
}

impl ObjectChecker for Overdraft {
    const NAME: &'static str = "bank-overdraft";
    const OBJECTS: &'static str = "banks";
    const NEEDS: &'static str = "reads of balances, and transfers";
    const COUNTS_CONTRADICTIONS: bool = true;
    const FIGURES: &'static [&'static str] = &["reads", "reads_with_power"];
    type Memory = ();

    fn judges(&self, object: &Object<'_>) -> bool {
        Bank::default().judges(object)
    }

    fn check_object(
        &self,
        bank: &Object<'_>,
        (): &mut (),
        findings: &mut Findings,
    ) -> Result<(), Unreadable> {
        let history = bank.history;
        let ledger = Ledger::of(bank, findings);
        // Before any transfer no account can have been drawn below zero.
        let began = ledger.first_transfer(history);
        for seen in &ledger.reads {
            let is_late = history.ends[seen.call as usize] >= began;
            findings.count("reads_with_power", usize::from(is_late));
            if let Some((account, balance)) = seen.negative {
                findings.violation(bank, "negative-balance", || {
                    let account = text(history, account);
                    let conclusion =
                        format!("Account {account} had a negative balance of {balance}.");
                    (vec![seen.call], conclusion)
                });
            }
        }
        Ok(())
    }

    fn lacks(&self, count: &dyn Fn(&str) -> usize) -> Option<String> {
        let why = "needs a read that ends after the first transfer began";
        lacks_banks(count).or_else(|| (count("reads_with_power") == 0).then(|| why.to_owned()))
    }
}
