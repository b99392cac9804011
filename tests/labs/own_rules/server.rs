//! Answers every request, and asserts that their count stays within a limit.

use std::io::{Read, Write};

use antithesis_sdk::prelude::*;
use serde_json::json;

fn main() {
    antithesis_init();
    let arguments = Vec::from_iter(std::env::args());
    let most: usize = arguments[2].parse().unwrap();
    let listener = std::net::TcpListener::bind(&arguments[1]).unwrap();
    for (count, mut link) in listener.incoming().flatten().enumerate() {
        assert_always!(count <= most, "few requests", &json!({ "count": count }));
        assert_sometimes!(count > 1, "several requests", &json!({}));
        if count == usize::MAX {
            assert_sometimes!(true, "overflow", &json!({}));
            assert_unreachable!("the end", &json!({}));
        }
        drop(link.read(&mut [0; 1024]));
        drop(link.write_all(b"HTTP/1.0 200 OK\r\n\r\n"));
    }
}
