//! One replica of the order book. The example's README.md says how to build and start it.
mod book;
#[cfg(test)]
mod tests;

use std::time::Duration;
use trireme::{Failure, Options, Replica, Termination};

fn serve(arguments: &[String]) -> Result<(), Failure> {
    let usage = "the arguments must be CLUSTER_FILE ID DIRECTORY HOST:PORT [--format | --join]";
    let (format, join) = match arguments {
        [_, _, _, _] => (false, false),
        [_, _, _, _, start] if start == "--format" || start == "--join" => (start == "--format", start == "--join"),
        _ => return Err(usage.into()),
    };
    let id = arguments[1].parse().map_err(|_| usage)?;
    let options = Options { format, join, ..Options::new(&arguments[0], id, &arguments[2]) };

    let termination = Termination::block_signals();
    let replica = Replica::open(options, |_| book::Book::default())?;
    println!("replica {id} listens on port {}", replica.listen(&arguments[3], None)?);
    termination.wait(&replica)?;
    Ok(replica.stop(Duration::from_secs(2))?)
}

fn main() {
    if let Err(failure) = serve(&std::env::args().skip(1).collect::<Vec<_>>()) {
        eprintln!("book: {failure}");
        std::process::exit(1);
    }
}
