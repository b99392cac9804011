//! `schism serve`: a list of runs and their pages, for browsers on this machine.
//!
//! Only files below the runs' directory can be read, through any path or link, and nothing can be
//! written. A request with another host name is refused, so that no other site can make a browser read
//! from here.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::path::{Component, Path, PathBuf};

use axum::Router;
use axum::body::Body;
use axum::extract::Request;
use axum::http::{Method, StatusCode, Uri, header};
use axum::response::Response;
use clap::Args;
use tokio::net::TcpListener;

use super::Refused;
use crate::report::catalogue;
use crate::report::html::{self, pages};
use crate::report::recorded::Recorded;
use crate::store;

/// Flags of `schism serve`.
#[derive(Debug, Args)]
pub(crate) struct ServeArgs {
    /// Where runs are recorded.
    #[arg(long, default_value = "runs", env = "SCHISM_RUNS")]
    pub runs: PathBuf,
    /// The address to listen on. Unless it is a loopback address, other machines can read the runs.
    #[arg(long, default_value = "127.0.0.1:7700")]
    pub listen: SocketAddr,
}

/// Larger files are refused.
const LARGEST: u64 = 256 << 20;

/// Serves until it is ended; `print` gets the address.
pub(crate) fn run(args: &ServeArgs, print: impl FnOnce(&str)) -> Result<(), Refused> {
    let runs = std::fs::canonicalize(&args.runs)
        .map_err(|error| Refused::usage(format!("cannot open {}: {error}", args.runs.display())))?;
    let runtime = tokio::runtime::Runtime::new();
    let runtime = runtime.map_err(|error| Refused::failed(format!("start: {error}")))?;
    runtime.block_on(async {
        let failed =
            |error: io::Error| Refused::failed(format!("listen on {}: {error}", args.listen));
        let listener = TcpListener::bind(args.listen).await.map_err(failed)?;
        let address = listener.local_addr().map_err(failed)?;
        print(&format!("http://{address}/"));
        let router = Router::new().fallback(move |request: Request| answer(runs, address, request));
        axum::serve(listener, router).await.map_err(failed)
    })
}

/// `runs` is canonical.
async fn answer(runs: PathBuf, address: SocketAddr, request: Request) -> Response {
    if !matches!(*request.method(), Method::GET | Method::HEAD) {
        return plain(
            StatusCode::METHOD_NOT_ALLOWED,
            "only reading is possible here",
        );
    }
    let host = request
        .headers()
        .get(header::HOST)
        .and_then(|host| host.to_str().ok());
    if !is_own(host.unwrap_or_default(), address) {
        return plain(StatusCode::FORBIDDEN, "this is not the name of this server");
    }
    let uri = request.uri().clone();
    // Reading files and drawing pages would hold up the other requests.
    let found = tokio::task::spawn_blocking(move || find(&runs, &uri)).await;
    match found {
        Ok(Some(response)) => response,
        Ok(None) => plain(StatusCode::NOT_FOUND, "there is nothing of that name"),
        Err(_) => plain(StatusCode::INTERNAL_SERVER_ERROR, "a fault of schism"),
    }
}

/// Loopback answers to its own names only.
fn is_own(host: &str, address: SocketAddr) -> bool {
    if !address.ip().is_loopback() {
        return true;
    }
    let name = match host.rsplit_once(':') {
        Some((name, port)) if port.parse() == Ok(address.port()) => name,
        _ => return false,
    };
    let name = name.trim_start_matches('[').trim_end_matches(']');
    name == "localhost" || name.parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback())
}

/// Returns none if there is nothing of that name.
fn find(runs: &Path, uri: &Uri) -> Option<Response> {
    let page = |bytes: Vec<u8>| reply(StatusCode::OK, "text/html; charset=utf-8", bytes);
    let drawn = |run: &Path| {
        let is_run = run.join(store::PLAN).exists();
        is_run.then(|| page(html::page(&Recorded::read(run)).into_bytes()))
    };
    let path = decoded(uri.path());
    if path == "/" {
        let entries = catalogue::list(runs).ok()?;
        let query = uri.query().unwrap_or_default().split('&');
        let wanted = query.filter_map(|pair| pair.strip_prefix("q=")).next();
        let wanted = decoded(&wanted.unwrap_or_default().replace('+', " "));
        return Some(page(pages::index(&entries, &wanted).into_bytes()));
    }
    let place = below(runs, path.strip_prefix("/run/")?)?;
    if place.is_dir() {
        if !path.ends_with('/') {
            // Links on the page are relative to the directory.
            let mut response = plain(StatusCode::FOUND, "");
            if let Ok(to) = format!("{}/", uri.path()).parse() {
                response.headers_mut().insert(header::LOCATION, to);
            }
            return Some(response);
        }
        return drawn(&place).or_else(|| read(&place.join(html::REPORT), runs).map(page));
    }
    match read(&place, runs) {
        Some(bytes) => Some(reply(StatusCode::OK, kind(&place), bytes)),
        None if place.ends_with(html::REPORT) => drawn(place.parent()?),
        None => None,
    }
}

/// The place of a path below `runs`: no step leads up, and no link leads out.
fn below(runs: &Path, path: &str) -> Option<PathBuf> {
    if path.contains(['\0', '\\']) {
        return None;
    }
    let mut place = runs.to_owned();
    for component in Path::new(path).components() {
        match component {
            Component::Normal(name) if !name.to_string_lossy().starts_with('.') => place.push(name),
            _ => return None,
        }
    }
    if place == runs {
        return None;
    }
    match std::fs::canonicalize(&place) {
        Ok(real) => (real.starts_with(runs) && real != runs).then_some(real),
        // A page that is not there yet may be drawn, if its directory is one of ours.
        Err(_) => {
            let parent = std::fs::canonicalize(place.parent()?).ok()?;
            let inside = parent.starts_with(runs) && parent != runs;
            inside.then(|| parent.join(place.file_name().unwrap_or_default()))
        }
    }
}

/// The bytes of a regular file below `runs`.
fn read(place: &Path, runs: &Path) -> Option<Vec<u8>> {
    let real = std::fs::canonicalize(place).ok()?;
    let about = std::fs::metadata(&real).ok()?;
    if !real.starts_with(runs) || !about.is_file() || about.len() > LARGEST {
        return None;
    }
    std::fs::read(real).ok()
}

fn kind(place: &Path) -> &'static str {
    match place.extension().and_then(|extension| extension.to_str()) {
        Some("html") => "text/html; charset=utf-8",
        Some("json") => "application/json",
        Some("zst" | "bin") => "application/octet-stream",
        // A file that a node wrote is shown as text and never run.
        _ => "text/plain; charset=utf-8",
    }
}

fn plain(status: StatusCode, text: &str) -> Response {
    reply(
        status,
        "text/plain; charset=utf-8",
        text.as_bytes().to_vec(),
    )
}

fn reply(status: StatusCode, kind: &'static str, bytes: Vec<u8>) -> Response {
    let mut response = Response::new(Body::from(bytes));
    *response.status_mut() = status;
    let headers = response.headers_mut();
    for (name, value) in [
        (header::CONTENT_TYPE, kind),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
        (header::REFERRER_POLICY, "no-referrer"),
        (header::CACHE_CONTROL, "no-store"),
        (header::X_FRAME_OPTIONS, "DENY"),
    ] {
        headers.insert(name, header::HeaderValue::from_static(value));
    }
    if !kind.starts_with("text/html") {
        let none = header::HeaderValue::from_static("default-src 'none'; sandbox");
        headers.insert(header::CONTENT_SECURITY_POLICY, none);
    }
    response
}

/// A path or query without its percents, once.
fn decoded(text: &str) -> String {
    percent_encoding::percent_decode_str(text)
        .decode_utf8_lossy()
        .into_owned()
}
