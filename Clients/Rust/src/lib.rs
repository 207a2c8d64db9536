//! Trireme for Rust: embed a [`Replica`] of a [`StateMachine`], or be a [`Client`] of its cluster.
//!
//! Retries, routing and sessions are in `libtrireme.so`. The manual is `docs/coding/cpp-and-rust.md`.
#![warn(missing_docs)]

#[macro_use]
mod declare;
mod agent;
mod backup;
mod callbacks;
mod client;
mod connection;
mod error;
mod feed;
mod handoff;
#[cfg(test)]
mod header;
mod machine;
mod options;
mod position;
mod read_panics;
mod replica;
mod request;
pub mod sys;
mod termination;

pub use agent::{Agent, AgentOptions, Turn};
pub use backup::{recover, restore, verify_backup, BackupFile, BackupSummary};
pub use client::{Client, Reply};
pub use connection::{Completion, ConnectOptions, Connection, Interrupter, Start};
pub use error::{Code, Error};
pub use feed::{Entries, Entry, Feed};
pub use handoff::Pending;
pub use machine::{Command, Failure, Moment, Piece, Place, Progress, Query, SnapshotWriter, StateMachine};
pub use options::Options;
pub use position::Position;
pub use replica::{Host, Replica, ReplicaView, Status};
pub use request::{Request, Strength};
pub use termination::Termination;
