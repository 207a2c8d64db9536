//! One run of counter.c, with the state machine and the client in Rust. It prints commands/s, and CPU nanoseconds a command.
//!   counter-rust CLUSTER_JSON DIRECTORY SECONDS thread|agent
use std::io::Write;
use std::os::raw::c_long;
use std::sync::Arc;
use std::time::{Duration, Instant};
use trireme::{AgentOptions, Command, Connection, Failure, Options, Replica, SnapshotWriter, StateMachine};

extern "C" {
    /// The process's CPU time, in microseconds.
    fn clock() -> c_long;
}

fn amount(data: &[u8]) -> u64 {
    data.get(..8).and_then(|word| word.try_into().ok()).map_or(0, u64::from_le_bytes)
}

struct Counter(u64);

impl StateMachine for Counter {
    fn apply(&mut self, data: &[u8], command: &mut Command) {
        self.0 += amount(data);
        command.reply(&self.0.to_le_bytes());
    }
    fn snapshot(&self, writer: &mut SnapshotWriter) -> Result<(), Failure> {
        Ok(writer.write_all(&self.0.to_le_bytes())?)
    }
    fn restore(&mut self, data: &[u8], _: u32) -> Result<(), Failure> {
        self.0 = amount(data);
        Ok(())
    }
    fn digest(&self) -> u64 {
        self.0
    }
}

fn load(connection: &mut Connection, span: Duration) -> Result<f64, Failure> {
    let commands: Vec<u8> = (0..512 * 64).map(|place| u8::from(place % 64 == 0)).collect();
    let (end, mut replies, mut last) = (Instant::now() + span, 0, 0);
    while Instant::now() < end {
        let is_full = connection.send_packed(&commands, 64, 0)? < 512;
        let done = connection.poll(Some(Duration::from_millis(if is_full { 100 } else { 0 })))?;
        for reply in done {
            let total = amount(reply.value()?);
            assert!(total > last, "a reply is not above the one before it");
            last = total;
        }
        replies += done.len();
    }
    Ok(replies as f64)
}

fn load_by_agent(replica: &Replica, span: Duration) -> Result<f64, Failure> {
    let commands: Vec<u8> = (0..1024 * 64).map(|place| u8::from(place % 64 == 0)).collect();
    let ((sender, total), mut replies) = (std::sync::mpsc::channel(), 0);
    let agent =
        replica.view().start_agent(&AgentOptions { outstanding: 1 << 20, ..AgentOptions::default() }, move |mut turn| {
            turn.collect(|done| replies += u64::from(done.value().is_ok()));
            turn.want_room(true);
            if turn.is_last() {
                sender.send(replies).unwrap();
            } else if turn.has_room() {
                turn.send_packed(&commands, 64, 0).unwrap();
            }
        })?;
    std::thread::sleep(span);
    drop(agent);
    Ok(total.recv()? as f64)
}

fn main() -> Result<(), Failure> {
    let words: Vec<String> = std::env::args().collect();
    let shared =
        Options { cluster_json: Some(words[1].clone()), format: true, log: Some(Arc::new(|_, _| {})), ..Options::default() };
    let open =
        |id| Replica::open(Options { id, directory: format!("{}{id}", words[2]).into(), ..shared.clone() }, |_| Counter(0));
    let replicas = (0..3).map(open).collect::<Result<Vec<_>, _>>()?;
    let deadline = Instant::now() + Duration::from_secs(10);
    while !replicas[0].view().status()?.is_ready && Instant::now() < deadline {
        std::thread::sleep(Duration::from_millis(10));
    }
    let (mut connection, span) = (replicas[0].view().attach()?, Duration::from_secs_f64(words[3].parse()?));
    load(&mut connection, span / 3)?;
    let (wall, cpu) = (Instant::now(), unsafe { clock() });
    let count = if words[4] == "agent" { load_by_agent(&replicas[0], span) } else { load(&mut connection, span) }?;
    println!("{} {}", count / wall.elapsed().as_secs_f64(), (unsafe { clock() } - cpu) as f64 * 1e3 / count);
    Ok(())
}
