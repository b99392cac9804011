//! Clients record the same outcome in many shapes. None of them changes the verdict.

use super::{Place, has};
use crate::support::program::ended;

/// Sequential calls such as `0 cas [1 2] => false`, separated by semicolons, as EDN.
fn edn(calls: &str) -> String {
    let each = calls.split("; ").map(|call| {
        let (asked, result) = call.split_once(" => ").unzip();
        let mut parts = asked.unwrap_or(call).splitn(3, ' ');
        let (process, f) = (parts.next().unwrap(), parts.next().unwrap());
        let argument = parts.next().unwrap_or("nil");
        [("invoke", argument), ("ok", result.unwrap_or(argument))]
            .map(|(kind, value)| {
                format!("{{:process {process}, :type :{kind}, :f :{f}, :value {value}}}\n")
            })
            .concat()
    });
    each.collect()
}

/// Each line has a result that holds, one that does not, and calls with `@` in its place.
fn tell_apart(name: &str, flags: &str, lines: &str) {
    let place = Place::new(name);
    for line in lines.lines().map(str::trim) {
        let [good, bad, calls] = Vec::from_iter(line.split(" | "))[..] else {
            panic!("{line}");
        };
        for (code, result) in [(0, good), (1, bad)] {
            let text = edn(&calls.replace('@', result));
            place.file("h", &text);
            let (got, _) = ended(&mut place.command(&format!("check h {flags}")));
            assert_eq!(got, code, "{text}");
        }
    }
}

#[test]
fn results_may_be_wrapped() {
    tell_apart(
        "shapes-wrapped",
        "",
        "1 | 2 | 0 put {:k 7 :v 1}; 0 put {:k 8 :v 2}; 1 get {:k 7} => {:k 7 :v @ :version 2}
         :ab | :a | 0 append :a; 0 append :b; 1 get => {:value @}
         2 | 1 | 0 put-blob 1; 0 put-blob 2; 1 get-blob => @
         2 | 1 | 0 set 1; 0 set 2; 1 get => {:value @}
         2 | 3 | 0 write 1; 1 cas [1 2] => [1 2 true]; 1 cas [1 3] => [1 3 false]; 0 read => @
         2 | 3 | 0 write 1; 1 cas [1 2] => {:swapped true}; 1 cas [1 3] => {:swapped false}; 0 read => @
         2 | 1 | 0 write 1 => :STORED; 0 write 2 => :STORED; 1 read => @
         2 | 1 | 0 write 1; 0 cas \"1->2\"; 1 read => @
         [2] | [1 2] | 0 sadd 1 => 1; 0 sadd 2 => 1; 0 srem 1 => 1; 1 smembers => @
         nil | 5 | 0 set 5; 1 del => 1; 1 del => 0; 0 get => @",
    );
}

#[test]
fn an_absent_value_has_many_names() {
    tell_apart(
        "shapes-absent",
        "",
        ":not-found | :a | 0 get => :not-found; 0 put :a; 1 get => :a; 0 delete; 1 get => @
         -1 | 4 | 0 get => -1; 0 put 4; 1 get => 4; 0 delete; 1 get => @
         4 | 0 | 0 put 3; 0 delete; 1 get => 0; 0 put 4; 1 get => @
         2 | :none | 0 read => :none; 0 increment 2; 1 read => @",
    );
}

#[test]
fn a_call_may_have_several_keys() {
    tell_apart(
        "shapes-keys",
        "",
        "2 | 1 | 0 write [1 1]; 0 write [2 5]; 0 write [1 2]; 2 final-read => {1 @, 2 5}
         2 | 1 | 0 write {:x 1 :y 1}; 0 write {:x 2 :z 2}; 1 read [:x :y] => {:x @ :y 1}
         2 | 1 | 0 mset [[:x 1] [:y 1]]; 0 mset [[:x 2] [:y 2]]; 1 mget [:x :y] => [2 @]
         2 | 1 | 0 multi-put [[:x 1]]; 0 multi-put [[:x 2] [:y 2]]; 1 multi-get [:x :y] => [[:x @] [:y 2]]
         1 | 2 | 0 put {:t :u :id 1 :v 1}; 0 put {:t :w :id 1 :v 2}; 1 get {:t :u :id 1} => @
         2 | 1 | 0 insert [:a 1]; 0 select :a => 1; 0 update [:a 2]; 1 select :a => @
         #{2 1} | #{2 3} | 0 txn [[:w :x #{1 2}]]; 1 txn [[:r :x nil]] => [[:r :x @]]",
    );
}

#[test]
fn a_process_shows_whether_it_got_the_lock() {
    for [yes, no] in [
        ["true", "nil"],
        ["true", ":taken"],
        [":locked", ":busy"],
        ["{:ok true}", "{:ok false}"],
    ] {
        let calls = format!("0 lock => {yes}; 1 lock => {no}; 2 lock => @; 0 unlock");
        let line = format!("{no} | {yes} | {calls}; 1 lock => {yes}; 1 unlock");
        tell_apart("shapes-locks", "--model mutex", &line);
    }
}

#[test]
fn a_queue_may_have_push_and_pop() {
    let line = "[3] | [4] | 0 push 1; 0 push 2; 0 push 3; 1 pop-many 2 => [1 2]; 1 pop-many 2 => @";
    tell_apart("shapes-queue", "--claim queue", line);
}

#[test]
fn what_may_be_read_in_two_ways_is_undecided() {
    let place = Place::new("shapes-doubts");
    let pushes = "0 push 1; 0 push 2; 0 push 3; 0 push 4; 1 pop => 1; 1 pop => 2; 1 pop => 3";
    for (calls, said) in [
        (
            "0 add 1; 1 remove 1 => false; 1 read => [1]",
            "--refusal=none",
        ),
        (
            "0 add [:c 1]; 0 read [:c nil] => [:c 1]; 1 read => {:c 0}",
            "no key",
        ),
        ("0 acquire :a; 1 acquire :b; 0 release :a", "--key"),
        (pushes, "fifo-queue"),
        ("0 frob => 1; 0 frob => 1; 0 frob => 1", "frob=OPERATION"),
    ] {
        place.file("h", &edn(calls));
        has(&place.run(2, "check h"), &[said]);
    }
    let calls = edn("0 write 1; 0 cas [5 2]; 0 read => 1");
    place.file(
        "h",
        &calls.replace(":ok, :f :cas", ":ok, :won? false, :f :cas"),
    );
    place.run(0, "check h --field won?=success");
    place.run(1, "check h --field won?=none");
    assert_ne!(ended(&mut place.command("check h")).0, 1);
}

#[test]
fn records_may_be_nested_or_spread() {
    let place = Place::new("shapes-records");
    for (seen, code) in [(2, 0), (1, 1)] {
        let calls = [(1, "put", 1), (3, "put", 2), (5, "get", seen)];
        let each = |record: &dyn Fn(i32, i32, &str, i32) -> String| {
            calls.map(|(at, f, value)| record(at, at + 1, f, value))
        };
        let plain = each(&|start, end, f, value| {
            format!(r#"{{"client":1,"op":"{f}","value":{value},"start":{start},"end":{end}}}"#)
        });
        let nested = each(&|start, end, f, value| {
            let [input, output] = [f == "put", f == "get"].map(|has| {
                if has {
                    value.to_string()
                } else {
                    "null".to_owned()
                }
            });
            format!(
                r#"{{"ClientId":1,"Input":{{"op":"{f}","value":{input}}},"Output":{{"value":{output}}},"Call":{start},"Return":{end}}}"#
            )
        });
        let rows = each(&|start, end, f, value| format!("| a | {f} | {value} | {start} | {end} |"));
        for text in [
            format!(r#"{{"run":7,"history":[{}],"nodes":[1]}}"#, plain.join(",")),
            nested.join("\n"),
            format!(
                "| client | op | value | start | end |\n|---|---|---|---|--:|\n{}",
                rows.join("\n")
            ),
            format!(
                "client,op,expected,value,start,end,type\na,put,,1,1,2,ok\na,cas,1,2,3,4,ok\nb,put,,9,3,N/A,timeout\na,get,,{seen},5,6,ok"
            ),
        ] {
            place.file("h", &text);
            place.run(code, "check h");
        }
        place.file(
            "h",
            &format!(r#"{{"a":[{}],"b":[{}]}}"#, plain[0], plain[2]),
        );
        has(&place.run(3, "check h"), &["one list"]);
    }
}

#[test]
fn a_key_may_have_the_name_of_a_circumstance() {
    let place = Place::new("shapes-unlikely-key");
    let table = |name: &str, calls: &str| {
        let rows = (1..).zip(calls.split(' '));
        let rows = rows.map(|(at, call)| format!("1,{call},{at}.0,{at}.5,ok\n"));
        format!(
            "client,f,{name},value,start,end,type\n{}",
            String::from_iter(rows)
        )
    };
    for name in ["address", "session", "index"] {
        place.file("h", &table(name, "write,a,1 write,b,2 read,a,1 read,b,2"));
        has(
            &place.run(2, "check h"),
            &[&format!("held with --key {name}")],
        );
    }
    for name in ["host", "server", "port", "term", "request_id"] {
        place.file("h", &table(name, "write,a,1 write,b,2 read,a,1 read,b,2"));
        has(&place.run(1, "check h"), &[&format!("{name} as no key")]);
        place.run(0, &format!("check h --key {name}"));
    }
}

#[test]
fn times_with_fractions_may_be_milliseconds() {
    let place = Place::new("shapes-milliseconds");
    let rows = "a,write,1,900.25,900.75,ok\na,write,2,901.25,901.75,ok\nb,read,1,904.25,904.75,ok";
    place.file("h", &format!("client,f,value,start,end,type\n{rows}"));
    let said = place.run(2, "check h --claim stale-reads<=500ms");
    has(&said, &["violated with --time-unit s;"]);
    place.run(1, "check h --claim stale-reads<=1ms");
}
