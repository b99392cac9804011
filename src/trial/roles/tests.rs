use std::path::Path;

use crate::trial::Scenario;

const SYSTEM: &str = r#"
name = "ha"
client = { like = "postgresql", through = "proxy" }
upload."ha.yml" = "ha.yml"

[role.store]
nodes = 3
port = 2379
process.run = "store"

[role.db]
nodes = 2
port = 5432
steps.leads = "true"
process.postgres = { pid-file = "data/pid", may-restart = true }
process.agent.run = "agent"

[role.proxy]
port = 6432
process.run = "proxy"
"#;

fn trial(change: (&str, &str), more: &str) -> Result<Scenario, String> {
    let system = SYSTEM
        .replacen(change.0, change.1, 1)
        .replace("[role.", "[own.role.");
    let text = format!("name = 't'\nsystem = 'own'\n{more}\n[own]{system}");
    Scenario::parse(&text, Path::new("trial.toml")).map_err(|error| error.to_string())
}

#[test]
fn roles_and_processes_keep_their_order_also_in_a_stored_trial() {
    let plan = trial(("", ""), "").unwrap();
    assert_eq!(
        Scenario::parse(&plan.to_toml(), Path::new("plan.toml")).unwrap(),
        plan
    );
    assert_eq!(
        plan.node_names(),
        ["n1", "n2", "store1", "store2", "store3", "proxy1"]
    );
    let roles = plan.system.described().unwrap().roles();
    let processes = Vec::from_iter(roles.iter().flat_map(|role| role.process_names()));
    assert_eq!(processes, ["store", "postgres", "agent", "proxy"]);
    assert_eq!(
        roles[1].processes[0].pid_file.as_deref(),
        Some("/var/lib/schism-data/db/data/pid")
    );
    assert_eq!(
        roles[2].upload[Path::new("ha.yml")],
        "/var/lib/schism-data/proxy/ha.yml"
    );
    let layout = plan.layout();
    assert_eq!((layout.data, &layout.proxies[..]), (2, &[5][..]));
}

#[test]
fn a_host_can_carry_several_roles() {
    let plan = trial(("nodes = 3", "on = 'db'"), "lab.nodes = 3").unwrap();
    assert_eq!(plan.node_names(), ["n1", "n2", "n3", "proxy1"]);
    let of_first = plan
        .services()
        .all
        .into_iter()
        .filter(|service| service.node == 0);
    let of_first = Vec::from_iter(of_first.map(|service| (service.process, service.port)));
    assert_eq!(
        of_first,
        [
            ("postgres".into(), 5432),
            ("agent".into(), 5432),
            ("store".into(), 2379)
        ]
    );
}

#[test]
fn a_role_is_a_target_and_implies_its_first_process() {
    let faults = "fault = [{ kind = 'kill', target = 'store', at = '1s', for = '1s' },\
                  { kind = 'pause', target = 'leader', process = 'agent', at = '1s', for = '1s' },\
                  { kind = 'partition', target = 'leader', from = 'store', at = '1s', for = '1s' }]";
    let plan = trial(("", ""), faults).unwrap();
    let faults = plan.faults_on(&plan.layout()).unwrap();
    assert_eq!(
        (&*faults[0].whom(), faults[0].effect.process()),
        ("all of store", Some("store"))
    );
    assert_eq!(faults[1].role.as_deref(), Some("db"));
    assert_eq!(faults[2].effect.senders().join(" "), "store1 store2 store3");
}

#[test]
fn a_shipped_client_brings_its_schema_and_the_options_that_it_uses() {
    let plan = trial(("", ""), "").unwrap();
    let system = plan.system.described().unwrap();
    assert!(system.brings_schema() && system.refusals.is_some());
    assert_eq!(
        Vec::from_iter(system.options.keys()),
        ["cancel-after-ms", "isolation", "user"]
    );
}

#[test]
fn each_mistake_is_named_with_its_remedy() {
    let fault = |keys: &str| format!("fault = [{{ {keys}, at = '1s', for = '1s' }}]");
    let hosts = "host = [{ name = 'a', address = '192.0.2.1', agent = true }]".to_owned();
    for (change, more, words) in [
        (
            ("", ""),
            fault("kind = 'kill', target = 'stoer'"),
            "did you mean `store`?",
        ),
        (
            ("", ""),
            fault("kind = 'kill', target = 'random', role = 'prxy'"),
            "did you mean `proxy`?",
        ),
        (
            ("", ""),
            fault("kind = 'kill', target = 'leader', process = 'agnet'"),
            "did you mean `agent`?",
        ),
        (
            ("", ""),
            fault("kind = 'kill', target = ['proxy1'], process = 'agent'"),
            "proxy1 does not have the role db",
        ),
        (
            ("", ""),
            fault("kind = 'kill', target = 'leader', role = 'store'"),
            "role.store of ha has no step leads",
        ),
        (
            ("", ""),
            fault("kind = 'kill', target = 'leader', shard = 1"),
            "needs the step shard",
        ),
        (
            ("", ""),
            fault("kind = 'partition', target = 'leader', from = 'stor'"),
            "did you mean `store`?",
        ),
        (("", ""), hosts, "no node has the role store"),
        (
            ("\"proxy\" }", "\"proxi\" }"),
            String::new(),
            "did you mean `proxy`?",
        ),
        (
            ("postgresql", "postgres"),
            String::new(),
            "did you mean `postgresql`?",
        ),
        (
            ("steps.leads", "steps.ready"),
            String::new(),
            "write one of store, db, proxy as client.role",
        ),
        (("nodes = 3", "on = 'bd'"), String::new(), "role.store.on"),
        (
            ("port = 6432", "port = 6432\nsteps.state = 'x'"),
            String::new(),
            "move it to role.db",
        ),
        (
            ("process.agent", "process.store"),
            String::new(),
            "two processes are called store",
        ),
        (
            ("role.store", "role.leader"),
            String::new(),
            "is a target of faults",
        ),
        (
            ("steps.leads", "steps.shard = 'x'\nsteps.leads"),
            String::new(),
            "needs the step shard-of",
        ),
    ] {
        let said = trial(change, &more).unwrap_err();
        assert!(said.contains(words), "{change:?} {more}: {said}");
    }
}
