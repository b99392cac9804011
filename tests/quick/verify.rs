//! Certificates: what the checkers prove, other code can check; what was tampered with fails.

use checkers::calls::Calls;
use checkers::history::{Format, History, Kind, jepsen};
use checkers::model::Known;
use checkers::{Budget, Checker, Isolation, Level, Linearizable, Verdict};
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};
use schism::judge::certificate;
use schism::judge::verify::{Verified, verify};

#[path = "../../checkers/tests/all/support/made.rs"]
#[expect(dead_code, reason = "the tests of the checkers need more of it")]
mod made;
use made::{history, mismatching, of_model};

/// A few clients on one object; answers are mostly those of a correct copy.
fn made(rng: &mut ChaCha8Rng, known: Known) -> History {
    mismatching(history(&of_model(rng, known, 13)))
}

/// The verdict and what the verifier says of its certificate.
fn proven(history: &History, judge: Linearizable) -> (Verdict, Option<(String, Verified)>) {
    let calls = Calls::of(history);
    let report = judge.judge(&calls, &Budget::unlimited());
    let certificate = certificate::certificate(&judge, &calls, &report, &Budget::unlimited());
    assert!(
        !certificate
            .as_ref()
            .is_err_and(|why| why.contains("reject")),
        "{certificate:?}\n{:?}",
        history.ops()
    );
    let verified = certificate.ok().map(|text| {
        let verified = verify(history, &text);
        (text, verified)
    });
    (report.verdict, verified)
}

#[test]
fn every_verdict_is_proven_to_other_code() {
    for known in Known::ALL {
        if known == Known::MultiRegister {
            continue; // Its calls are lists; the published histories have them.
        }
        let (mut held, mut violated, mut unknown) = (0, 0, 0);
        for seed in 0..1_500 {
            let mut rng = ChaCha8Rng::seed_from_u64(seed);
            let history = made(&mut rng, known);
            let message = |what: &dyn std::fmt::Debug| {
                format!("{known}, seed {seed}: {what:?}\n{:#?}", history.ops())
            };
            let (verdict, certificate) = proven(&history, Linearizable::of(known));
            match (verdict, certificate) {
                (Verdict::Held, Some((_, Verified::Proven { held: true, .. }))) => held += 1,
                (Verdict::Violated, Some((_, Verified::Proven { held: false, .. }))) => {
                    violated += 1;
                }
                (Verdict::Undecided, _) => {}
                (_, None) => unknown += 1,
                other => panic!("{}", message(&other)),
            }
        }
        println!("{known}: {held} held, {violated} violated, {unknown} open");
        assert!(
            unknown * 20 < held + violated,
            "{known}: {unknown} without a certificate"
        );
        assert!(held > 100, "{known}: {held} held");
        let blind = matches!(known, Known::CasRegister | Known::Semaphore(_));
        assert!(
            violated > 10 || blind,
            "{known}: {violated} violated, {unknown} open"
        );
    }
}

/// Real certificates of other histories, with random operations of this one in place of theirs.
#[test]
fn no_forged_certificate_proves_the_opposite() {
    for known in Known::ALL
        .into_iter()
        .filter(|known| *known != Known::MultiRegister)
    {
        let (rng, mut forms, mut accepted) = (&mut ChaCha8Rng::seed_from_u64(7), [None, None], 0);
        // A random subset of a mutex's operations is rarely a proof.
        for _ in 0..if known == Known::Mutex { 6_000 } else { 300 } {
            let history = made(rng, known);
            let (verdict, Some((text, _))) = proven(&history, Linearizable::of(known)) else {
                continue;
            };
            let is_held = verdict == Verdict::Held;
            forms[usize::from(is_held)] = Some(text);
            for form in forms.iter().flatten().cycle().take(20) {
                let forge = |line: &str| {
                    let mut line: serde_json::Value = serde_json::from_str(line).unwrap();
                    for list in line
                        .as_object_mut()
                        .unwrap()
                        .values_mut()
                        .filter(|value| value.is_array())
                    {
                        let share = rng.random_range(0.2..1.0);
                        let starts = history
                            .ops()
                            .iter()
                            .filter(|op| op.kind == Kind::Invoke && rng.random_bool(share));
                        *list = starts.map(|op| op.index).collect();
                    }
                    format!("{line}\n")
                };
                let forged: String = form.lines().map(forge).collect();
                if let Verified::Proven { held, .. } = verify(&history, &forged) {
                    assert_eq!(held, is_held, "{known}: {forged}{:#?}", history.ops());
                    accepted += 1;
                }
            }
        }
        assert!(accepted > 10, "{known}: the forgeries have the wrong form");
    }
}

#[test]
fn what_was_tampered_with_is_not_proven() {
    let mut caught = 0;
    for seed in 0..400 {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let history = made(&mut rng, Known::Register);
        let (verdict, Some((text, _))) = proven(&history, Linearizable::default()) else {
            continue;
        };
        let other = match verdict {
            Verdict::Held => text.replace("held", "violated"),
            _ => text.replace("violated", "held"),
        };
        assert!(
            !matches!(verify(&history, &other), Verified::Proven { .. }),
            "seed {seed}: the opposite is proven as well"
        );
        // One call less: an order lacks what happened.
        let (head, line) = text.trim_end().split_once('\n').expect("two lines");
        let fewer = line.replacen("[", "[999999,", 1);
        let fewer = format!("{head}\n{fewer}\n");
        let verified = verify(&history, &fewer);
        caught += usize::from(matches!(verified, Verified::Wrong(_)));
    }
    assert!(caught > 100, "{caught}");
}

#[test]
#[ignore = "needs ../shared/histories"]
fn published_histories_are_proven() {
    let folder = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("../shared/histories");
    let manifest =
        std::fs::read_to_string(folder.join("MANIFEST.tsv")).expect("the histories are there");
    let (mut count, mut open) = (0, 0);
    for line in manifest.lines().skip(1) {
        let fields: Vec<&str> = line.split('\t').collect();
        if fields[3] != "linearizable" {
            continue;
        }
        let bytes = std::fs::read(folder.join(fields[0])).expect("the manifest's files are there");
        let format = Format::detect(&bytes[..bytes.len().min(Format::HEAD)]).expect("it is known");
        let read = format.read(&bytes[..], jepsen::Options::default());
        let (history, _) = read.expect("it is read").history().expect("it is lawful");
        let (verdict, certificate) = proven(&history, Linearizable::default());
        count += 1;
        match (verdict, certificate) {
            (Verdict::Held, Some((_, Verified::Proven { held: true, .. })))
            | (Verdict::Violated, Some((_, Verified::Proven { held: false, .. }))) => {}
            (_, Some((_, Verified::Unknown(why)))) => {
                println!("{}: {why}", fields[0]);
                open += 1;
            }
            other => panic!("{}: {other:?}", fields[0]),
        }
    }
    println!("{count} published histories, {open} of them open to the verifier");
    assert!(count > 100 && open * 10 < count, "{count}, {open} open");
}

/// Transactions one after the other that read old versions of two lists, one by one or as a range, in EDN.
fn stale_transactions(rng: &mut ChaCha8Rng) -> History {
    let mut lists: [Vec<i64>; 2] = Default::default();
    let (mut text, mut next) = (String::new(), 1);
    for number in 0..rng.random_range(2..7) {
        let (mut asked, mut answered) = (String::new(), String::new());
        let is_range = rng.random_bool(0.3);
        if is_range {
            let rows = lists.iter().enumerate().filter_map(|(key, list)| {
                let seen = &list[..rng.random_range(0..=list.len())];
                (!seen.is_empty()).then(|| format!("[{key} {seen:?}]").replace(',', ""))
            });
            answered = format!("[:scan [0 1] [{}]]", rows.collect::<String>());
            asked = "[:scan [0 1] nil]".into();
        }
        for (key, list) in lists.iter_mut().enumerate() {
            if !is_range && rng.random_bool(0.8) {
                let seen = &list[..rng.random_range(0..=list.len())];
                asked += &format!("[:r {key} nil]");
                answered += &format!("[:r {key} {seen:?}]").replace(',', "");
            }
            if rng.random_bool(0.5) {
                let append = format!("[:append {key} {next}]");
                asked += &append;
                answered += &append;
                list.push(next);
                next += 1;
            }
        }
        let process = number % 3;
        for (kind, steps) in [("invoke", asked), ("ok", answered)] {
            text += &format!("{{:type :{kind}, :process {process}, :f :txn, :value [{steps}]}}\n");
        }
    }
    let read = Format::JepsenEdn.read(text.as_bytes(), jepsen::Options::default());
    let read = read.expect("it is EDN");
    read.history().expect("it is lawful").0
}

#[test]
fn circles_of_transactions_are_proven_again() {
    let (mut proven, mut open) = (0, 0);
    for seed in 0..700 {
        let history = stale_transactions(&mut ChaCha8Rng::seed_from_u64(seed));
        let judge = |level| Isolation::of(level).check(&history, &Budget::unlimited());
        let reports = Level::ALL.map(judge);
        let is = |verdict| {
            reports
                .iter()
                .filter(move |report| report.verdict == verdict)
        };
        for refuted in is(Verdict::Violated) {
            let Ok(text) = certificate::of_isolation(refuted) else {
                continue;
            };
            match verify(&history, &text) {
                Verified::Circle { level, .. } => {
                    assert_eq!(level, refuted.checker);
                    proven += 1;
                }
                Verified::Unknown(_) => open += 1,
                other => panic!("seed {seed}: {other:?}\n{text}"),
            }
            // No circle refutes a level that stands.
            for held in is(Verdict::Held) {
                let other = text.replace(&refuted.checker, &held.checker);
                let is_refused = match verify(&history, &other) {
                    Verified::Wrong(_) => true,
                    // What was missing in a range counts at other levels.
                    Verified::Unknown(_) => held.checker == "repeatable-read",
                    _ => false,
                };
                assert!(is_refused, "seed {seed}: {other}");
            }
        }
    }
    assert!(
        proven > 1_000 && open * 10 < proven,
        "{proven}, {open} open"
    );
}

/// Both would have been read back as proofs: a transaction that read before it wrote, and an order in
/// a file that has no times.
#[test]
fn forged_circles_are_not_proven() {
    let text = "w(1,5,0,1)\nr(1,5,1,2)\nw(1,6,1,2)\n";
    let read = Format::Plume.read(text.as_bytes(), jepsen::Options::default());
    let read = read.expect("it is text of Plume").history();
    let (history, _) = read.expect("it is lawful");
    let starts: Vec<usize> = history.calls().map(|call| call.invoke.index).collect();
    let circle = |links: &[(usize, &str, usize)]| {
        let link = |(from, kind, to): &(usize, &str, usize)| {
            format!("{{\"from\":{from},\"kind\":\"{kind}\",\"to\":{to}}}")
        };
        let links: Vec<String> = links.iter().map(link).collect();
        let certificate = format!(
            "{{\"certificate\":\"schism.certificate/1\",\"verdict\":\"violated\"}}\n\
             {{\"model\":\"strict-serializable\",\"circle\":[{}]}}\n",
            links.join(",")
        );
        verify(&history, &certificate)
    };
    let (one, other) = (starts[0], starts[1]);
    let alone = circle(&[(other, "rw", other)]);
    assert!(matches!(alone, Verified::Wrong(_)), "{alone:?}");
    let timed = circle(&[(one, "wr", other), (other, "rt", one)]);
    assert!(matches!(timed, Verified::Unknown(_)), "{timed:?}");
}
