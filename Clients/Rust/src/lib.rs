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
mod files;
mod handoff;
#[cfg(test)]
mod header;
mod hold;
mod machine;
mod members;
mod options;
mod position;
mod read_panics;
mod replica;
mod request;
mod session;
pub mod sys;
mod termination;
#[cfg(feature = "testing")]
pub mod testing;
#[cfg(any(test, feature = "testing"))]
mod testing_sys;

pub use agent::{Agent, AgentOptions, Turn};
pub use backup::{recover, restore, verify_backup, BackupFile, BackupSummary, PooledBackup};
pub use client::{Client, Reply};
pub use connection::{Completion, ConnectOptions, Connection, Interrupter, Start};
pub use error::{Code, Error};
pub use feed::{Entries, Entry, Feed};
pub use files::{fail, StateFiles};
pub use handoff::Pending;
pub use hold::{FeedHold, FeedKind, RemoteHold};
pub use machine::{Command, Failure, Moment, Piece, Place, Progress, Query, SnapshotWriter, StateMachine, ALL_PARTITIONS};
pub use members::{MemberChange, MemberRole, MemberStatus};
pub use options::Options;
pub use position::Position;
pub use replica::{Host, Replica, ReplicaView, Status};
pub use request::{Request, Strength};
pub use session::{CommandId, SessionId};
pub use termination::Termination;
