//! A client for kvd.py, on tokio. `schism init --client rust` writes the library and a manifest.
mod schism;

use schism::{Error, Op, Value, json};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;

async fn act(link: &mut TcpStream, op: &Op<'_>) -> Result<Value, Error> {
    let (value, mut line) = (op.value, String::new());
    let ask = json!({"f": op.f, "key": op.key, "value": value, "old": value[0], "new": value[1]});
    link.write_all(format!("{ask}\n").as_bytes()).await?;
    BufReader::new(link).read_line(&mut line).await?;
    op.attach(&line);
    match line.parse::<Value>()? {
        answer if answer.get("leader").is_some() => Err(Error::NotLeader(None)),
        answer if answer["value"] == false => Err(Error::Mismatch),
        answer => Ok(answer["value"].clone()),
    }
}

fn main() -> std::io::Result<()> {
    let runtime = tokio::runtime::Runtime::new()?;
    schism::serve(
        &["read", "write", "cas"],
        |node| Ok(runtime.block_on(TcpStream::connect((node.address, node.port)))?),
        |link, op| runtime.block_on(act(link, op)),
    )
}
