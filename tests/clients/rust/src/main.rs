//! A load generator that uses the `etcd-client` crate, which is built on tonic, hyper and h2.
//!
//! load ADDRESS SECONDS CALLS: see ../programs.ts for what it does and prints.

use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::{Duration, Instant};

use etcd_client::{Client, WatchOptions};

const WORKERS: usize = 64;
const WATCHES: u64 = 4;
const PREFIX: &str = "rust/";

static PUTS: AtomicU64 = AtomicU64::new(0);
static EVENTS: AtomicU64 = AtomicU64::new(0);
static FAILURES: Mutex<Vec<String>> = Mutex::new(Vec::new());

fn fail(what: &str, error: impl std::fmt::Debug) {
    FAILURES.lock().unwrap().push(format!("{what}: {error:?}"));
}

async fn work(mut client: Client, key: String, end: Instant, calls: u64) {
    while Instant::now() < end || PUTS.load(Relaxed) < calls {
        if let Err(error) = client.put(key.clone(), "x", None).await {
            return fail("put", error);
        }
        PUTS.fetch_add(1, Relaxed);
        if let Err(error) = client.get(key.clone(), None).await {
            return fail("get", error);
        }
        // No get is cancelled: with any server, h2 0.4.21 counts each response that crosses a
        // cancellation toward a per-connection abuse limit.
    }
}

#[tokio::main]
async fn main() {
    let args: Vec<String> = std::env::args().collect();
    let (seconds, calls) = (args[2].parse().unwrap(), args[3].parse().unwrap());
    let client = Client::connect([&args[1]], None).await.unwrap();
    for _ in 0..WATCHES {
        let options = WatchOptions::new().with_prefix();
        let mut watch = client.clone().watch(PREFIX, Some(options)).await.unwrap();
        tokio::spawn(async move {
            loop {
                match watch.message().await {
                    Ok(Some(response)) => EVENTS.fetch_add(response.events().len() as u64, Relaxed),
                    ended => return fail("watch", ended.err()),
                };
            }
        });
    }
    let end = Instant::now() + Duration::from_secs_f64(seconds);
    let workers: Vec<_> = (0..WORKERS)
        .map(|i| tokio::spawn(work(client.clone(), format!("{PREFIX}{i}"), end, calls)))
        .collect();
    for worker in workers {
        worker.await.unwrap();
    }
    let deadline = Instant::now() + Duration::from_secs(10);
    while EVENTS.load(Relaxed) < WATCHES * PUTS.load(Relaxed) && Instant::now() < deadline {
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    println!(
        "{{\"puts\":{},\"events\":{},\"failures\":{:?}}}",
        PUTS.load(Relaxed),
        EVENTS.load(Relaxed) / WATCHES,
        FAILURES.lock().unwrap(),
    );
}
