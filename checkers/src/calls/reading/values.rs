//! Brings values to the forms that checkers compare: documents, rows, empty objects, balances.

use std::collections::{BTreeMap, BTreeSet};

use rustc_hash::FxHashMap;

use super::names::{self, Hint};
use super::shapes::{
    ACKNOWLEDGEMENT, COMPOSITE, LIST, MAP, NOTHING, NUMBER, OTHER_LIST, PAIR, Shapes, TEXT, fields,
    items, number, of_argument, only, shape, text,
};
use super::{Alternative, Choice, Given, Reading, outcomes};
use crate::calls::operations::Role;
use crate::calls::{Calls, NO_VALUE};
use crate::history::dictionary::{Act, Interned, NIL, Step};
use crate::history::{Kind, Value};

pub(super) fn read(reading: &mut Reading, given: &Given) {
    named_pairs(reading);
    documents(reading);
    // These claims are about lists, however short.
    if !given
        .checkers
        .iter()
        .any(|name| ["causal-reverse", "sequential-keys"].contains(name))
    {
        rows(reading);
    }
    tokens(reading);
    if given.absent.is_empty() {
        absent_values(reading, given);
    }
    if !given.nil_is_unknown {
        empty_objects(reading);
    }
    unit_steps(reading);
    if let Some((transfer, _)) = reading.profile("transfer") {
        bank(reading, transfer);
    }
}

/// `{:old 1, :new 2}` or `1->2` as the argument of a compare-and-set.
fn named_pairs(reading: &mut Reading) {
    let Some((cas, _)) = reading
        .profile("cas")
        .filter(|(_, one)| one.arguments & (MAP | TEXT) != 0)
    else {
        return;
    };
    let calls = &mut reading.calls;
    for at in calls.of_function(cas) {
        let halves = text(calls, calls.argument[at]).and_then(halves);
        let halves = halves.map(|both| both.map(|half| calls.values.number(&half)));
        let is_old = |name| text(calls, name).is_some_and(names::is_expected);
        let pair = match *fields(calls, calls.argument[at]) {
            _ if calls.second[at] != NO_VALUE => continue,
            [[one, old], [other, new]] if is_old(one) && !is_old(other) => [old, new],
            [[one, new], [other, old]] if !is_old(one) && is_old(other) => [old, new],
            _ => match halves {
                Some(pair) => pair,
                None => continue,
            },
        };
        let (is_echo, pair) = (calls.is_echo(at), calls.values.list(&pair));
        calls.ask(at, pair);
        if is_echo {
            calls.result[at] = pair;
        }
    }
    reading.survey();
}

/// The two integers of a text such as `1->2` or `1 2`. The first may be nil.
fn halves(text: &str) -> Option<[Value; 2]> {
    let mut marks = ["->", "=>", "→", ":", "/", "|", ";", ",", " "].into_iter();
    let (old, new) = marks.find_map(|mark| text.split_once(mark))?;
    let [old, new] = [old, new].map(|half| match half.trim() {
        half if names::is_empty(half) => Some(Value::Nil),
        half => half.parse().ok().map(Value::Int),
    });
    Some([old?, new?])
}

/// A map or list that is written to a register is one value. It is compared as text, because checkers take
/// a list that is read for siblings.
fn documents(reading: &mut Reading) {
    let [write, cas] = ["write", "cas"].map(|name| reading.calls.function(name));
    let calls = &mut reading.calls;
    if !calls.values.has_composites()
        && reading.profiles.iter().all(|one| one.arguments & PAIR == 0)
    {
        return;
    }
    // By key: the forms of the documents.
    let mut forms: BTreeMap<u32, BTreeSet<Vec<u32>>> = BTreeMap::new();
    let form = |calls: &Calls, value| Vec::from_iter(fields(calls, value).iter().map(|one| one[0]));
    for at in 0..calls.len() {
        let f = Some(calls.f[at]);
        let value = match calls.second[at] {
            _ if f == write && of_argument(calls, at) & COMPOSITE != 0 => calls.asked(at),
            new if f == cas && new != NO_VALUE && calls.is_composite(new) => new,
            _ => continue,
        };
        forms
            .entry(calls.key[at])
            .or_default()
            .insert(form(calls, value));
    }
    if forms.is_empty() {
        return;
    }
    let (roles, mut texts) = (Role::all(calls), FxHashMap::default());
    let mut flat = |calls: &mut Calls, value: u32| match calls.is_composite(value) {
        true => *texts.entry(value).or_insert_with(|| {
            let text = calls.value(value).to_string();
            calls.values.text(&text)
        }),
        false => value,
    };
    let (mut unlike, mut has_like) = (None, false);
    for at in 0..calls.len() {
        let Some(forms) = forms.get(&calls.key[at]) else {
            continue;
        };
        let (argument, result) = (calls.asked(at), calls.answered(at));
        match (roles[usize::from(calls.f[at])], items(calls, argument)) {
            (Role::Cas, &[old, new]) => {
                let pair = [old, new].map(|value| flat(calls, value));
                let pair = calls.values.list(&pair);
                calls.ask(at, pair);
                calls.result[at] = if result == argument { pair } else { result };
            }
            (Role::Write, _) => {
                let [argument, result] = [argument, result].map(|value| flat(calls, value));
                calls.ask(at, argument);
                calls.result[at] = result;
            }
            (Role::Read | Role::FinalRead, _) if result != NIL => {
                let is_like = calls.is_composite(result) && forms.contains(&form(calls, result));
                has_like |= is_like;
                unlike = unlike.or((!is_like).then_some(at));
                calls.result[at] = flat(calls, result);
                if argument == result {
                    calls.ask(at, NIL);
                }
            }
            _ => {}
        }
    }
    if let Some(at) = unlike.filter(|_| !has_like) {
        let why =
            "returns values of another form than those written; name a key among them with --key";
        reading.doubts.add(calls, at, Some(NIL), why);
    }
    reading.survey();
}

/// Reads of a register that return a list of at most one row.
fn rows(reading: &mut Reading) {
    for (read, write) in [("read", "write"), ("get", "put")] {
        let (Some((f, reads)), Some((_, writes))) = (reading.profile(read), reading.profile(write))
        else {
            continue;
        };
        let has_rows = only(reads.results, OTHER_LIST | NOTHING) && reads.results & OTHER_LIST != 0;
        if !has_rows || writes.arguments & COMPOSITE != 0 {
            continue;
        }
        let calls = &mut reading.calls;
        let own = calls.of_function(f);
        // Elements that are written one by one and read together are no rows.
        if own
            .iter()
            .any(|at| items(calls, calls.result[*at]).len() > 1)
        {
            continue;
        }
        for at in own {
            if calls.outcome[at] == Kind::Ok {
                let row = items(calls, calls.result[at]).first();
                calls.result[at] = row.copied().unwrap_or(NIL);
            }
        }
        let phrase = format!("lists from {read} as rows");
        reading.changed(phrase, "--as");
    }
}

/// What reads return in place of nil, and nobody writes: a word such as `not-found`, or, where keys are
/// deleted and no read returns nil, empty text, 0 or -1.
fn absent_values(reading: &mut Reading, given: &Given) {
    for read in ["read", "get"] {
        let Some((f, reads)) = reading.profile(read) else {
            continue;
        };
        let has_numbers = reading.profile("delete").is_some() && reads.results & NOTHING == 0;
        if reads.results & TEXT == 0 && !has_numbers {
            continue;
        }
        // The key-value model begins with empty text.
        let has_text = |name| {
            reading
                .profile(name)
                .is_some_and(|(_, one)| one.arguments & TEXT != 0)
        };
        let keeps_blank = read == "get" && !has_numbers && (has_text("put") || has_text("append"));
        let (calls, mut is_known) = (&mut reading.calls, Vec::new());
        let initial = given.initial.as_ref().map(|one| calls.values.number(one));
        is_known.resize(calls.values.len(), false);
        is_known[initial.unwrap_or(NIL) as usize] = true;
        for at in (0..calls.len()).filter(|at| calls.f[*at] != f) {
            let new = Some(calls.second[at]).filter(|new| *new != NO_VALUE);
            is_known[new.unwrap_or(calls.argument[at]) as usize] = true;
        }
        let results =
            (0..calls.len()).filter(|at| calls.f[*at] == f && calls.outcome[*at] == Kind::Ok);
        let mut strangers = results.map(|at| calls.result[at]).filter(|result| {
            let known = is_known.get_mut(*result as usize);
            known.is_some_and(|known| !std::mem::replace(known, true))
        });
        let Some(absent) = strangers.find(|result| match text(calls, *result) {
            Some("") => !keeps_blank,
            Some(word) => word.len() < 16 && names::is_empty(word),
            None => has_numbers && matches!(number(calls, *result), Some(-1 | 0)),
        }) else {
            // A zero that is written may stand for a deleted key too.
            let own = (0..calls.len()).filter(|at| has_numbers && calls.f[*at] == f);
            let zero = own
                .map(|at| calls.result[at])
                .find(|one| is_zero(calls, *one));
            reading.alternatives.extend(zero.map(|zero| {
                let [taken, other] = ["nil".to_owned(), outcomes::spelled(calls, zero)]
                    .map(|word| Choice::As(word, "nil".to_owned()));
                Alternative::new(taken, other, false)
            }));
            continue;
        };
        make_nil(calls, absent);
        let phrase = format!("{} from {read} as nil", calls.value(absent));
        reading.changed(phrase, "--as");
    }
}

/// What Go records where there is no value.
fn is_zero(calls: &Calls, value: u32) -> bool {
    text(calls, value) == Some("") || number(calls, value) == Some(0)
}

/// Beside writes, a delete that always has a zero value has no argument.
pub(super) fn blank_arguments(reading: &mut Reading) {
    let hints = Vec::from_iter(
        reading
            .calls
            .fs
            .list()
            .iter()
            .map(|name| names::of_function(name)),
    );
    let has_writes = hints
        .iter()
        .any(|hint| matches!(hint, Hint::Means(["write" | "put", ..])));
    for (f, hint) in (0..).zip(hints).filter(|_| has_writes) {
        let (profile, calls) = (reading.profiles[usize::from(f)], &mut reading.calls);
        let deletes = matches!(hint, Hint::Means(["delete" | "remove", ..]));
        if !deletes || !profile.has_keys || !only(profile.arguments, NUMBER | TEXT) {
            continue;
        }
        let own = calls.of_function(f);
        if own.iter().all(|at| is_zero(calls, calls.argument[*at])) {
            for at in own {
                if calls.is_echo(at) {
                    calls.result[at] = NIL;
                }
                calls.argument[at] = NIL;
            }
            reading.survey();
        }
    }
}

/// Replaces a value with nil, wherever it is read, written or expected.
pub(super) fn make_nil(calls: &mut Calls, absent: u32) {
    let (roles, plain) = (
        Role::all(calls),
        |value| if value == absent { NIL } else { value },
    );
    for at in 0..calls.len() {
        match roles[usize::from(calls.f[at])] {
            Role::Read | Role::Get | Role::Dequeue | Role::Pop => {
                calls.result[at] = plain(calls.result[at])
            }
            Role::Write | Role::Put if calls.second[at] != NO_VALUE => {}
            Role::Write | Role::Put | Role::Cas => {
                let is_echo = calls.is_echo(at);
                (calls.argument[at], calls.second[at]) =
                    (plain(calls.argument[at]), plain(calls.second[at]));
                if is_echo {
                    calls.result[at] = calls.asked(at);
                }
            }
            Role::Transaction => {
                [calls.argument[at], calls.result[at]] = [calls.argument[at], calls.answered(at)]
                    .map(|value| {
                        let Interned::Steps(steps) = calls.values.get(value) else {
                            return value;
                        };
                        let steps = Vec::from_iter(steps.iter().map(|step| match step.act() {
                            Act::Read | Act::Write => {
                                Step::new(step.act(), step.key(), plain(step.value()))
                            }
                            _ => step,
                        }));
                        calls.values.of_steps(&steps)
                    });
            }
            _ => {}
        }
    }
    calls.objects.take();
}

/// Nil is what an empty set or an untouched counter returns.
fn empty_objects(reading: &mut Reading) {
    let returns_nil = |name| {
        reading
            .profile(name)
            .is_some_and(|(_, one)| one.results & NOTHING != 0)
    };
    let is_changed =
        ["add", "broadcast", "increment", "decrement"].map(|name| reading.profile(name));
    if !["read", "read-set"].into_iter().any(returns_nil) || is_changed.iter().all(Option::is_none)
    {
        return;
    }
    let calls = &mut reading.calls;
    let roles = Role::all(calls);
    // By key: the shapes that show its kind, and whether something is added.
    let mut kinds: FxHashMap<u32, (Shapes, bool)> = FxHashMap::default();
    let mut anywhere = 0;
    for at in 0..calls.len() {
        let (shown, is_changed) = kinds.entry(calls.key[at]).or_default();
        let role = roles[usize::from(calls.f[at])];
        *is_changed |= matches!(role, Role::Add | Role::Increment | Role::Decrement);
        *shown |= match role {
            Role::Read if calls.outcome[at] == Kind::Ok => shape(calls, calls.result[at]),
            Role::Increment | Role::Decrement => NUMBER,
            Role::Add if number(calls, calls.argument[at]).is_some_and(|by| by < 0) => NUMBER,
            Role::ReadSet | Role::Remove | Role::Contains => LIST,
            _ => 0,
        };
        anywhere |= *shown;
    }
    // The monotonic workload reads maps, and nil before the first.
    let [zero, empty] =
        [Value::Int(0), Value::List(Vec::new())].map(|one| calls.values.number(&one));
    for at in 0..calls.len() {
        let reads = matches!(roles[usize::from(calls.f[at])], Role::Read | Role::ReadSet);
        let (shown, is_changed) = kinds[&calls.key[at]];
        if reads && is_changed && calls.outcome[at] == Kind::Ok && calls.result[at] == NIL {
            calls.result[at] = match if only(shown, NOTHING) {
                anywhere
            } else {
                shown
            } {
                shown if shown & MAP != 0 => NIL,
                shown if shown & LIST == 0 && shown & NUMBER != 0 => zero,
                _ => empty,
            };
        }
    }
    calls.objects.take();
    reading.survey();
}

/// The one number in a grant whose name speaks of a fencing token is its `token`.
fn tokens(reading: &mut Reading) {
    let Some((f, _)) = reading
        .profile("acquire")
        .filter(|(_, one)| one.answers & MAP != 0)
    else {
        return;
    };
    let (calls, mut known) = (&mut reading.calls, FxHashMap::default());
    let token = calls.values.text("token");
    for at in calls.of_function(f) {
        let mut all = fields(calls, calls.result[at]).to_vec();
        if calls.is_echo(at) || all.iter().any(|one| one[0] == token) {
            continue;
        }
        let mut named = all.iter_mut().filter(|[name, value]| {
            number(calls, *value).is_some()
                && *known
                    .entry(*name)
                    .or_insert_with(|| text(calls, *name).is_some_and(names::is_token))
        });
        if let (Some([name, _]), None) = (named.next(), named.next()) {
            *name = token;
            all.sort_by_key(|one| text(calls, one[0]));
            calls.result[at] = calls.values.map(all.as_flattened());
        }
    }
}

/// An increment without an argument counts one.
fn unit_steps(reading: &mut Reading) {
    for name in ["increment", "decrement"] {
        let Some((f, profile)) = reading.profile(name) else {
            continue;
        };
        if profile.arguments & NOTHING == 0 || !only(profile.answers, ACKNOWLEDGEMENT) {
            continue;
        }
        let calls = &mut reading.calls;
        let one = calls.values.number(&Value::Int(1));
        for at in calls.of_function(f) {
            if of_argument(calls, at) == NOTHING {
                calls.ask(at, one);
            }
        }
        reading.survey();
    }
}

/// Transfers become `{from, to, amount}`, and balances a map with every account.
fn bank(reading: &mut Reading, transfer: u16) {
    let calls = &mut reading.calls;
    let [amount, from, to] = ["amount", "from", "to"].map(|name| calls.values.text(name));
    let own = calls.of_function(transfer);
    let (mut order, mut accounts) = (None, BTreeSet::new());
    for &at in &own {
        let argument = calls.asked(at);
        let is_plain =
            [amount, from, to].map(|name| fields(calls, argument).iter().any(|one| one[0] == name));
        if is_plain != [true; 3] {
            let order = order.get_or_insert_with(|| order_of(calls, &own));
            let parts = parts_of(calls, argument);
            let Some([one, other, sum]) =
                order.filter(|order| order.iter().all(|at| *at < parts.len()))
            else {
                continue;
            };
            let plain = [amount, parts[sum], from, parts[one], to, parts[other]];
            let (is_echo, plain) = (calls.is_echo(at), calls.values.map(&plain));
            calls.ask(at, plain);
            if is_echo {
                calls.result[at] = plain;
            }
        }
        let ends = fields(calls, calls.argument[at]).iter();
        accounts.extend(
            ends.filter(|one| [from, to].contains(&one[0]))
                .map(|one| one[1]),
        );
    }
    let accounts: BTreeSet<u32> = accounts
        .into_iter()
        .map(|one| name_of(calls, one))
        .collect();
    let Some(read) = calls.function("read").filter(|_| !accounts.is_empty()) else {
        return;
    };
    let zero = calls.values.number(&Value::Int(0));
    for at in calls.of_function(read) {
        let result = calls.result[at];
        let named = fields(calls, result).iter();
        let is_whole = named.filter(|one| accounts.contains(&one[0])).count() == accounts.len();
        if is_whole || calls.outcome[at] != Kind::Ok || !calls.is_composite(result) {
            continue;
        }
        let mut balances = fields(calls, result).to_vec();
        for (place, item) in (0..).zip(items(calls, result).to_vec()) {
            let [account, balance] = match *items(calls, item) {
                [account, balance] => [account, balance],
                _ => [calls.values.number(&Value::Int(place)), item],
            };
            balances.push([name_of(calls, account), balance]);
        }
        if shape(calls, result) == MAP {
            let there: BTreeSet<u32> = balances.iter().map(|one| one[0]).collect();
            balances.extend(accounts.difference(&there).map(|name| [*name, zero]));
        }
        balances.sort_by_key(|one| text(calls, one[0]));
        if balances.windows(2).all(|pair| pair[0][0] != pair[1][0]) {
            calls.result[at] = calls.values.map(balances.as_flattened());
        }
    }
}

/// An account or a key as the name of a field.
pub(super) fn name_of(calls: &mut Calls, account: u32) -> u32 {
    match text(calls, account) {
        Some(_) => account,
        None => calls.values.text(&calls.value(account).to_string()),
    }
}

fn parts_of(calls: &Calls, transfer: u32) -> Vec<u32> {
    let values = fields(calls, transfer).iter().map(|one| one[1]);
    values
        .chain(items(calls, transfer).iter().copied())
        .collect()
}

/// Where the two accounts and the amount stand among the parts of a transfer. The totals do not depend on it.
fn order_of(calls: &Calls, transfers: &[usize]) -> Option<[usize; 3]> {
    let first = calls.argument[*transfers.first()?];
    let named = names::TRANSFER.map(|words| {
        let is_it =
            |one: &[u32; 2]| text(calls, one[0]).is_some_and(|name| names::is_one_of(words, name));
        fields(calls, first).iter().position(is_it)
    });
    if let [Some(from), Some(to), Some(amount)] = named {
        return Some([from, to, amount]);
    }
    if parts_of(calls, first).len() != 3 {
        return None;
    }
    // The two accounts are drawn from the same values.
    let mut values: [BTreeSet<u32>; 3] = Default::default();
    for at in transfers.iter().take(1_000) {
        for (all, part) in values.iter_mut().zip(parts_of(calls, calls.argument[*at])) {
            all.insert(part);
        }
    }
    let unlike =
        |[from, to, _]: &[usize; 3]| values[*from].symmetric_difference(&values[*to]).count();
    let is_amount = |order: &[usize; 3]| {
        values[order[2]]
            .iter()
            .all(|one| number(calls, *one).is_some())
    };
    let orders = [[0, 1, 2], [1, 2, 0], [0, 2, 1]].into_iter();
    orders.filter(is_amount).min_by_key(unlike)
}
