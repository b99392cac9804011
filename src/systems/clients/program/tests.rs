use super::*;

/// Files let a later process start, and let the first one answer. Each process answers with its rank.
const PROGRAM: &str = r#"
await() { for _ in $(seq 1200); do [ -e $1 ] && return; sleep 0.05; done; exit; }
read hello; rank=1
mkdir first 2>/dev/null || { rank=2; await may-start; }
echo '{"type":"ready","protocol":1,"speaks":["read"]}'
while read line; do
  id=$(echo "$line" | sed -n 's/.*"id":\([0-9]*\).*/\1/p')
  [ -n "$id" ] || continue
  [ $rank = 2 ] || await may-answer
  echo "{\"id\":$id,\"type\":\"ok\",\"value\":$rank}"
done
"#;

fn programs_of(script: &str, place: &Path) -> Arc<Programs> {
    Arc::new(Programs::new(
        ["sh", "-c", script].map(str::to_owned).to_vec(),
        Surroundings {
            directory: place.to_owned(),
            environment: BTreeMap::new(),
        },
        1,
        &serde_json::json!({}),
        Arc::default(),
    ))
}

#[tokio::test]
async fn an_endless_line_is_refused() {
    let programs = programs_of("exec cat /dev/zero", Path::new(""));
    let said = programs.start().await.unwrap_err().to_string();
    assert!(said.contains("256 MiB without a line break"), "{said}");
}

#[tokio::test]
async fn a_process_whose_clients_hang_serves_until_its_successor_is_ready() {
    let place = tempfile::tempdir().unwrap();
    let file = |name| place.path().join(name);
    let programs = programs_of(PROGRAM, place.path());
    programs.start().await.unwrap();
    let first = Arc::clone(&held(&programs.running)[0]);
    let request = Request {
        f: "read",
        ..Request::default()
    };
    let ask = async |ms| {
        let mut seat = Seat::new(Arc::clone(&programs), 0);
        seat.ask(None, &request, Duration::from_millis(ms)).await
    };
    let from = |rank| Answer::Ok(checkers::history::Value::Int(rank));

    assert_eq!(ask(1).await, Answer::none(NoAnswer::TimedOut));
    std::fs::write(file("may-answer"), "").unwrap();
    assert_eq!(ask(20_000).await, from(1));

    std::fs::remove_file(file("may-answer")).unwrap();
    assert_eq!(ask(1).await, Answer::none(NoAnswer::TimedOut));
    std::fs::write(file("may-start"), "").unwrap();
    assert_eq!(ask(20_000).await, from(2));
    let has_ended = async {
        while held(&first.waiting).ended.is_none() {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    tokio::time::timeout(READY_LIMIT, has_ended).await.unwrap();
    assert_eq!(programs.started.load(Ordering::Relaxed), 2);
    programs.end().await;
}
