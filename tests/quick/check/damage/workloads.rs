//! Correct small histories of every workload.

use checkers::history::Kind;
use rand::RngExt;
use rand::rngs::ChaCha8Rng;
use rand::seq::IndexedRandom;

use super::history::Call;
use super::store::Store;

/// A name, the operations to draw from, those at the end, and the claims.
///
/// `#` is a new number, `<` the last new one, and `?` is 1 or 2. What stands before `|` comes first. Steps in
/// brackets are put together as transactions.
pub(super) type Workload = [&'static str; 4];

pub(super) const ALL: &[Workload] = &[
    [
        "counter",
        r#"increment "c" 1; read "c""#,
        r#"final-read-counter "c""#,
        "linearizable counter pn-counter",
    ],
    [
        "counter",
        r#"increment "c" ?; decrement "c" ?; read "c""#,
        r#"final-read-counter "c""#,
        "linearizable counter pn-counter",
    ],
    [
        "register",
        r#"write "x" #; cas "x" [<,#]; read "x"; read "x""#,
        r#"final-read "x""#,
        "linearizable no-lost-writes no-stale-reads read-after-write convergence prefix",
    ],
    [
        "register",
        r#"write "x" ?; cas "x" [?,?]; delete "x"; read "x""#,
        "",
        "linearizable",
    ],
    ["register", "put ? #; delete ?; get ?", "", "linearizable"],
    [
        "sessions",
        r#"write "x" #; write "y" #; cas "x" [<,#]; read "x"; read "y"; read "x""#,
        "",
        "sessions",
    ],
    [
        "mixed",
        r#"write "x" #; read "x"; add "l" #; read-set "l""#,
        r#"final-read "x"; final-read-set "l""#,
        "linearizable no-lost-writes",
    ],
    [
        "convergence",
        r#"add "l" #; add "l" #; remove "l" <; read-set "l"; contains "l" <"#,
        r#"final-read-set "l""#,
        "linearizable convergence",
    ],
    [
        "set",
        r#"add "l" #; add "l" #; read-set "l""#,
        r#"final-read-set "l""#,
        "linearizable set no-lost-writes",
    ],
    ["set-full", r#"add "l" #; read-set "l""#, "", "set set-full"],
    [
        "queue",
        r#"enqueue "l" #; enqueue "l" #; dequeue "l""#,
        r#"drain "l""#,
        "queue",
    ],
    [
        "queue",
        r#"enqueue "l" #; dequeue "l""#,
        "",
        "linearizable --model=fifo-queue",
    ],
    [
        "stack",
        r#"push "l" #; pop "l""#,
        "",
        "linearizable --model=stack",
    ],
    [
        "list",
        r#"append "l" #; read "l""#,
        "",
        "linearizable prefix",
    ],
    [
        "log",
        r#"send "l" #; send "l" #; poll "l" {"l":?}"#,
        r#"poll "l" {"l":0}"#,
        "log",
    ],
    [
        "watch",
        r#"publish "l" #; publish "l" #; watch "l" ?"#,
        r#"watch "l" 0"#,
        "watch",
    ],
    ["lease", r#"grant "x" 30 | renew "x""#, "", "leases"],
    ["unique-ids", "generate", "", "unique-ids ordered-ids"],
    [
        "lock",
        r#"acquire "x"; release "x"; release "x""#,
        "",
        "locks",
    ],
    [
        "lock",
        r#"acquire "fenced"; release "fenced"; release "fenced""#,
        "",
        "fencing-tokens",
    ],
    [
        "lock",
        r#"guarded-write "x" {"token":?,"value":#}; guarded-read "x""#,
        "",
        "guarded-resource",
    ],
    [
        "bank",
        r#"transfer "b" {"from":?,"to":3,"amount":#}; read "b""#,
        "",
        "bank bank-overdraft",
    ],
    [
        "long-fork",
        r#"txn null [["w",#,1]]; txn null [["r",11,null],["r",12,null],["r",13,null]]"#,
        "",
        "long-fork",
    ],
    [
        "causal-reverse",
        r#"txn null [["w",#,1]]; txn null [["r",11,null],["r",12,null],["r",13,null]]"#,
        "",
        "causal-reverse sequential-keys",
    ],
    [
        "monotonic",
        r#"increment "x"; increment "x"; read "x""#,
        "",
        "monotonic",
    ],
    [
        "append",
        r#"["append",?,#]; ["r",?,null]"#,
        r#"txn null [["r",1,null],["r",2,null]]"#,
        "levels",
    ],
    [
        "append",
        r#"["add",?,#]; ["r",?,null]"#,
        r#"txn null [["r",1,null],["r",2,null]]"#,
        "levels",
    ],
    [
        "ranges",
        r#"["append",?,#]; ["append",?,#]; ["r",?,null]; ["scan",[1,2],null]"#,
        r#"txn null [["scan",[1,2],null]]"#,
        "levels",
    ],
    [
        "wr",
        r#"["w",?,#]; ["r",?,null]"#,
        r#"txn null [["r",1,null],["r",2,null]]"#,
        "levels linearizable",
    ],
    [
        "write-skew",
        r#"txn null [["r",1,null],["r",2,null],["w",?,#]]"#,
        "",
        "write-skew",
    ],
    [
        "write-skew",
        "insert ? [#,null]; insert ? [null,#]",
        "",
        "write-skew",
    ],
    [
        "conflicts",
        r#"resolve "x" [?,?]; resolve "x" [?,3]; resolve "x" [?,?,3]"#,
        "",
        "resolver",
    ],
    ["elections", "status", "", "leader-terms"],
    [
        "evidence",
        r#"write "x" #"#,
        r#"evidence null {"seen":{"nodes":2,"crashes":[]},"writes":{"attempts":1,"succeeded":true}}"#,
        "no-crash recovers",
    ],
];

pub(super) fn correct([_, load, last, _]: Workload, rng: &mut ChaCha8Rng) -> Vec<Call> {
    let (first, load) = load.split_once(" | ").unwrap_or(("", load));
    let (menu, has_steps) = (Vec::from_iter(load.split("; ")), load.starts_with('['));
    let mut texts = vec![(0, first.to_owned())];
    let clients = rng.random_range(2..=3);
    for _ in 0..rng.random_range(if has_steps { 2..4 } else { 4..9 }) {
        let some = Vec::from_iter((0..rng.random_range(1..=3)).map(|_| *menu.choose(rng).unwrap()));
        let text = if has_steps {
            format!("txn null [{}]", some.join(","))
        } else {
            some[0].to_owned()
        };
        texts.push((rng.random_range(0..clients), text));
    }
    for text in last.split("; ") {
        let nodes = if text.starts_with("final-") { 2 } else { 1 };
        texts.extend((0..nodes).map(|node| (4 + node, text.to_owned())));
    }
    let (mut store, mut new) = (Store::default(), 10);
    let texts = texts.into_iter().filter(|(_, text)| !text.is_empty());
    texts
        .map(|(process, text)| {
            let text = String::from_iter(text.chars().map(|c| {
                new += i32::from(c == '#');
                match c {
                    '#' | '<' => new.to_string(),
                    '?' => rng.random_range(1..=2).to_string(),
                    c => c.to_string(),
                }
            }));
            let mut call = Call::new(process, &text);
            if process < clients {
                [call.start, call.end] = [(); 2].map(|()| *[0, 0, 3, 9].choose(rng).unwrap());
                call.outcome = *[Kind::Fail, Kind::Info]
                    .get(rng.random_range(0..14))
                    .unwrap_or(&Kind::Ok);
            }
            let happens = call.is_ok() || call.outcome == Kind::Info && rng.random_bool(0.5);
            match happens.then(|| store.apply(&call)).flatten() {
                Some(result) => call.result = result,
                None if call.is_ok() => call.outcome = Kind::Fail,
                None => {}
            }
            call
        })
        .collect()
}
