//! Transactions, transfers, logs and queues of `[client.http]`.

use crate::support::place::Place;
use crate::support::program::has;

/// The claim holds on the store, and is violated if that forgets changes.
fn decides(workload: &str, claim: &str, requests: &str) {
    let place = Place::new("http");
    place.file("server", include_str!("store.py"));
    place.file("system.toml", &format!(
"name = 'store'\nport = 7000\nnodes = 1\nimage.program = 'server'\nprocess.run = 'server'\noptions.forgets = [false, true]\n\
             [client.http]\nbase = 'http://{{address}}:{{port}}/'\nmethod = 'POST'\n{requests}"));
    has(
        &place.lab_run(0, "probe system.toml --quick"),
        &["each takes effect once"],
    );
    for forgets in [false, true] {
        place.file("t.toml", &format!(
"name = 't'\nsystem = 'system.toml'\noptions.forgets = {forgets}\nexpect.{claim} = 'held'\n\
                 load = {{ workload = '{workload}', clients = 4, keys = 2, rate = 80, time = '3s', timeout = '3s' }}"));
        has(&place.lab_run(forgets.into(), "run t.toml"), &[claim]);
    }
}

#[test]
fn a_transaction_in_one_request() {
    decides(
        "append",
        "strict-serializable",
        "txn.read = { body.key = '{key}', value = '/items' }
         txn.append.body = { key = '{key}', add = '{value}' }
         txn.commit = { path = 'batch', body = '{txn.steps}', value = '' }",
    );
}

#[test]
fn a_transaction_with_a_request_for_each_step() {
    decides(
        "append",
        "strict-serializable",
        "txn.begin = { path = 'begin', value = '' }
         txn.read = { path = 'step', body = { id = '{txn.id}', key = '{key}' }, value = '/items' }
         txn.append = { path = 'step', body = { id = '{txn.id}', key = '{key}', add = '{value}' } }
         txn.commit = { path = 'commit', body = '{txn.id}', fail.status = 409 }",
    );
}

#[test]
fn transfers() {
    decides(
        "bank",
        "bank",
        "transfer = { path = 'move', body = ['{from}', '{to}', '{amount}'], fail.status = 409 }
         balances = { path = 'accounts', value = '', each = ['/name', '/has'] }",
    );
}

#[test]
fn a_log() {
    decides("log", "log",
"send = { path = 'send', body = { key = '{key}', add = '{value}' }, value = '' }
         poll = { path = 'poll', body = ['{key}', '{value}'], value = '', each = ['/at', '/text|int'] }");
}

#[test]
fn a_queue_with_acknowledgements() {
    decides(
        "queue",
        "queue",
        "enqueue = { path = 'put', body = ['{key}', '{value}'] }
         dequeue = { path = 'get', body = '{key}', value = '/body', receipt = '/receipt' }
         ack = { path = 'ack', body = ['{key}', '{dequeue.receipt}'] }
         redelivers-after = '5s'",
    );
}
