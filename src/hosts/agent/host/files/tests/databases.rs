//! Real databases as oracles: they lose nothing unless syncing is off.

use rand::rngs::ChaCha8Rng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};

use super::*;
use crate::hosts::image::{Images, Recipe};

/// Cuts the power under a script, which prints how many rows it finds intact, and then the number of each that it
/// commits. Returns the first loss.
fn first_loss(host: &Host, script: &str, crashes: u64) -> Option<String> {
    let (mut acknowledged, mut last) = (0, String::new());
    for seed in 0..=crashes {
        let (mut rng, mut program) = (ChaCha8Rng::seed_from_u64(seed), host.launch(script, false));
        let mut next = || program.line()?.parse::<u64>().ok();
        let found = next();
        assert!(seed > 0 || found.is_some(), "it does not start");
        if found < Some(acknowledged) {
            return Some(format!(
                "{found:?} of {acknowledged} rows after crash {seed}: {last}"
            ));
        }
        for _ in 0..rng.random_range(1..12) {
            acknowledged = next().unwrap();
        }
        // Some points come only at the start. The crash then comes at a random time.
        let point = host
            .watched()
            .points
            .choose(&mut rng)
            .unwrap()
            .site
            .point
            .clone();
        let side = if rng.random() {
            Side::Before
        } else {
            Side::After
        };
        host.order(Order::Arm(Trap {
            at: vec![(side, point)],
            ..Trap::default()
        }));
        let hit: Option<Hit> = host.ask(Order::Await(Duration::from_millis(100)));
        let survival = match seed % 4 {
            0 => Survival::Nothing,
            1 => Survival::Names,
            _ => Survival::Random(seed),
        };
        let forgotten = host.cut(survival);
        assert_eq!(forgotten.untested, None);
        last = format!("{hit:?}, {survival:?}, {}", forgotten.words);
        acknowledged = std::iter::from_fn(next).last().unwrap_or(acknowledged);
    }
    None
}

fn sqlite(journal: &str, synchronous: &str) -> Option<String> {
    let script = format!(
        r#"exec python3 -BSuc "
import sqlite3
run = sqlite3.connect('db', isolation_level=None).execute
for pragma in 'synchronous={synchronous}', 'journal_mode={journal}', 'wal_autocheckpoint=20': run('pragma ' + pragma)
run('create table if not exists t (n unique, pad)')
assert run('pragma integrity_check').fetchall() == [('ok',)]
[[rows]] = run('select count(*) from t where pad = printf(?, n)', ['%1500d'])
for n in range(rows, rows + 300):
    print(n)
    run('insert into t values (?, ?)', [n, '%1500d' % n])
""#
    );
    first_loss(&Host::new(), &script, rounds(8))
}

#[test]
fn sqlite_loses_nothing_with_a_log() {
    assert_eq!(sqlite("wal", "full"), None);
    assert_ne!(sqlite("wal", "off"), None);
}

#[test]
fn sqlite_loses_nothing_with_a_rollback_journal() {
    assert_eq!(sqlite("delete", "extra"), None);
    assert_ne!(sqlite("delete", "off"), None);
}

#[test]
fn postgresql_loses_nothing() {
    let host = Host::new();
    let recipe = Recipe {
        packages: vec!["postgresql-15".into()],
        ..Recipe::default()
    };
    let layer = Images::usual()
        .unwrap()
        .provide(&recipe, &mut |_| ())
        .unwrap();
    // PostgreSQL refuses to run as root, and leaves shared memory behind when it is killed.
    let prelude = format!("layer='{}'", layer.files.display())
        + "
        bin=/usr/lib/postgresql/15/bin AS='unshare --map-user=1 --map-group=1 --ipc'
        export PATH=$layer$bin:$bin:$PATH LD_LIBRARY_PATH=$layer/usr/lib/$(uname -m)-linux-gnu
        export PGHOST=${PWD%/*} PGUSER=test PGDATABASE=postgres";
    shell(
        &host.data(),
        &format!(
            "{prelude}
        $AS initdb -D . -U test -A trust --no-sync --locale=C --wal-segsize=1 --data-checksums
        echo 'create table t (m int primary key, pad text); create extension amcheck' |
            $AS postgres --single -F -D . postgres
        rm -r base/1 base/4"
        ),
    );
    let script = |fsync: &str| {
        format!(
            r#"{prelude}
        rm -f postmaster.pid ../.s.PGSQL.*
        $AS postgres -D . -h '' -k $PGHOST -B 32 --fsync={fsync} --max_wal_size=2MB --min_wal_size=2MB \
            --dynamic_shared_memory_type=mmap --log_min_messages=panic >&2 &
        until grep -qs ready postmaster.pid; do kill -0 $! || exit; sleep 0.05; done
        rows=$(psql -qAtX -c "select count(*) from t, bt_index_check('t_pkey', true) where pad = lpad(m::text, 1500)") || {{ echo corrupt; exit; }}
        echo $rows
        for m in $(seq $((rows + 1)) $((rows + 300))); do
            echo "insert into t (m, pad) values ($m, lpad('$m', 1500)) returning m;"
            case $m in *0) echo 'checkpoint;' ;; esac
        done | psql -qAtX"#
        )
    };
    assert_eq!(first_loss(&host, &script("on"), rounds(3)), None);
    assert_ne!(first_loss(&host, &script("off"), 3), None);
}

/// `source` opens a store with or without `syncs`, and defines `get` and `put`.
fn wheel_loses_only_without_syncs(wheel: &str, source: &str) {
    let recipe = Recipe {
        wheels: vec![wheel.into()],
        ..Recipe::default()
    };
    let layer = Images::usual()
        .unwrap()
        .provide(&recipe, &mut |_| ())
        .unwrap();
    let path = &recipe.environment(&layer)["PYTHONPATH"];
    let script = |syncs| {
        format!(
            r#"PYTHONPATH='{path}' exec /usr/bin/python3 -BSuc "
syncs, rows = {syncs}, 0
{source}
while get(b'%d' % rows) == b'%1500d' % rows: rows += 1
for n in range(rows, rows + 300):
    print(n)
    put(b'%d' % n, b'%1500d' % n)
""#
        )
    };
    assert_eq!(first_loss(&Host::new(), &script("True"), rounds(8)), None);
    assert_ne!(first_loss(&Host::new(), &script("False"), 8), None);
}

#[test]
fn rocksdb_loses_nothing() {
    let source = "import rocksdict
options, writes = rocksdict.Options(raw_mode=True), rocksdict.WriteOptions()
options.set_write_buffer_size(65536); writes.sync = syncs
db = rocksdict.Rdict('db', options)
get, put = db.get, lambda key, value: db.put(key, value, writes)";
    wheel_loses_only_without_syncs("rocksdict==0.3.29", source);
}

#[test]
fn lmdb_loses_nothing() {
    for writemap in ["False", "True"] {
        let source = format!(
            "import lmdb
db = lmdb.open('db', map_size=8 << 30, sync=syncs, writemap={writemap})
def get(key):
    with db.begin() as read: return read.get(key)
def put(key, value):
    with db.begin(write=True) as write: write.put(key, value)"
        );
        wheel_loses_only_without_syncs("lmdb==3.1.0", &source);
    }
}

#[test]
fn bbolt_loses_nothing() {
    let source = r#"package main
        import ("fmt"; "os"; bolt "go.etcd.io/bbolt")
        func must(err error) { if err != nil { panic(err) } }
        func main() {
            db, err := bolt.Open("db", 0600, &bolt.Options{NoSync: len(os.Args) > 1})
            must(err)
            rows, name := 0, []byte("t")
            row := func(width int) []byte { return []byte(fmt.Sprintf("%*d", width, rows)) }
            must(db.View(func(tx *bolt.Tx) error {
                for t := tx.Bucket(name); t != nil && string(t.Get(row(9))) == string(row(1500)); { rows++ }
                return <-tx.Check()
            }))
            for end := rows + 300; rows < end; rows++ {
                fmt.Println(rows)
                must(db.Update(func(tx *bolt.Tx) error {
                    t, _ := tx.CreateBucketIfNotExists(name)
                    return t.Put(row(9), row(1500))
                }))
            }
        }"#;
    let host = Host::new();
    fs::write(host.place.path().join("main.go"), source).unwrap();
    shell(
        host.place.path(),
        "go mod init store; go get go.etcd.io/bbolt@v1.3.10; CGO_ENABLED=0 go build",
    );
    assert_eq!(first_loss(&host, "../store", rounds(8)), None);
    assert_ne!(first_loss(&host, "../store unsynced", 8), None);
}
