//! A client's CPU time for each command in Rust: calls ADDRESS COMMAND_FILE
use trireme::{Client, ConnectOptions};

extern "C" {
    /// In microseconds.
    fn clock() -> i64;
}

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let words: Vec<String> = std::env::args().collect();
    let (client, command) = (Client::connect(&ConnectOptions::new(&words[1]))?, std::fs::read(&words[2])?);
    for (row, count) in [("rust:one", 1), ("rust:in-flight", 1_000)] {
        let (rounds, start): (i64, i64) = (200_000 / (count + 100), unsafe { clock() });
        for _ in 0..rounds {
            for pending in (0..count).map(|_| client.submit(command.clone())).collect::<Vec<_>>() {
                pending.wait()?;
            }
        }
        println!("{row}\t{}", 1_000 * (unsafe { clock() } - start) / (rounds * count));
    }
    Ok(())
}
