//! A replicated counter: one process for each replica. README.md says how to build and start it.
use std::{io::Write, time::Duration};
use trireme::{Command, Failure, Options, Query, Replica, SnapshotWriter, StateMachine, Termination};

struct Counter(u64);

impl StateMachine for Counter {
    /// A command is an amount. One of another length gets an empty reply.
    fn apply(&mut self, data: &[u8], command: &mut Command) {
        if let Ok(amount) = data.try_into() {
            self.0 = self.0.wrapping_add(u64::from_le_bytes(amount));
            command.reply(&self.0.to_le_bytes());
            command.emit(&[self.0.to_le_bytes(), amount].concat());
        }
    }
    fn answer(&self, _: &[u8], query: &mut Query) {
        query.reply(&self.0.to_le_bytes());
    }
    fn snapshot(&self, writer: &mut SnapshotWriter) -> Result<(), Failure> {
        Ok(writer.write_all(&self.0.to_le_bytes())?)
    }
    fn restore(&mut self, data: &[u8], _version: u32) -> Result<(), Failure> {
        self.0 = u64::from_le_bytes(data.try_into()?);
        Ok(())
    }
    fn digest(&self) -> u64 {
        self.0
    }
}

fn serve(arguments: &[String]) -> Result<(), Failure> {
    let usage = "the arguments must be CLUSTER_FILE ID DIRECTORY HOST:PORT [--format | --join]";
    let (format, join) = match arguments {
        [_, _, _, _] => (false, false),
        [_, _, _, _, start] if start == "--format" || start == "--join" => (start == "--format", start == "--join"),
        _ => return Err(usage.into()),
    };
    let id = arguments[1].parse().map_err(|_| usage)?;
    let options = Options { format, join, command_bytes: 1 << 20, ..Options::new(&arguments[0], id, &arguments[2]) };

    let termination = Termination::block_signals();
    let replica = Replica::open(options, |_| Counter(0))?;
    println!("replica {id} listens on port {}", replica.listen(&arguments[3], None)?);
    termination.wait(&replica)?;
    Ok(replica.stop(Duration::from_secs(2))?)
}

fn main() {
    if let Err(failure) = serve(&std::env::args().skip(1).collect::<Vec<_>>()) {
        eprintln!("counter: {failure}");
        std::process::exit(1);
    }
}
