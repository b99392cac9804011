//! Does what the key says.
#[rustfmt::skip]
mod schism;

use schism::{Error, json};

fn main() {
    schism::serve(
        &["read", "cas", "create"],
        |node| match node.name {
            "closed" => Err("refused".into()),
            "follower" => Err(Error::NotLeader(Some("n2".into()))),
            _ => Ok((node.run["options"]["acks"].clone(), 0)),
        },
        |(acks, uses), op| {
            *uses += 1;
            op.attach("response");
            match op.key {
                "option" => Ok(acks.clone()),
                "timeout" => Ok(json!(op.timeout.as_millis())),
                "uses" => Ok(json!(uses)),
                "refuse" => Err(Error::Fail("full".into())),
                "follow" => Err(Error::NotLeader(Some("n2".into()))),
                "error" => Err("reset".into()),
                "panic" => panic!("a bug"),
                "hang" => Ok(json!(std::thread::sleep(op.timeout * 10_000))),
                result => Ok(result.parse()?),
            }
        },
    )
}
