//! The members of a cluster, and their changes. The manual is `docs/operating/members.md`.
use crate::error::{checked, list, milliseconds, size_of, Error, Strings};
use crate::replica::ReplicaView;
use crate::sys::*;
use std::time::Duration;

/// What a member does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum MemberRole {
    /// It votes and executes.
    Voter = TRIREME_VOTER as isize,
    /// It only executes.
    Learner = TRIREME_LEARNER as isize,
    /// It only votes.
    Witness = TRIREME_WITNESS as isize,
}

/// A member, as one replica sees it.
#[derive(Clone, Debug)]
#[non_exhaustive]
#[allow(missing_docs)]
pub struct MemberStatus {
    pub id: u32,
    pub role: MemberRole,
    pub is_joining: bool,
    pub is_heard: bool,
    pub is_voting: bool,
    pub has_diverged: bool,
    pub newest_version: u32,
    pub slots_behind: u64,
    pub round_trip: Duration,
}

/// `quorums` is JSON, as in a cluster file. A member that is added without an `id` gets the lowest vacant one.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
#[allow(missing_docs)]
pub enum MemberChange<'a> {
    Add { id: Option<u32>, address: &'a str, role: MemberRole },
    Remove { id: u32, quorums: Option<&'a str> },
    Replace { id: u32, address: Option<&'a str> },
    Move { id: u32, address: &'a str },
    SetRole { id: u32, role: MemberRole, quorums: Option<&'a str> },
    SetQuorums { quorums: &'a str },
}

impl ReplicaView<'_> {
    /// All members.
    pub fn members(&self) -> Result<Vec<MemberStatus>, Error> {
        let empty = trireme_member { size: size_of::<trireme_member>(), ..Default::default() };
        let all = list(empty, |all, capacity, count, error| unsafe {
            trireme_get_members(self.as_ptr(), all, capacity, count, error)
        })?;
        let status = |raw: trireme_member| MemberStatus {
            id: raw.id,
            role: match raw.role {
                TRIREME_VOTER => MemberRole::Voter,
                TRIREME_WITNESS => MemberRole::Witness,
                _ => MemberRole::Learner,
            },
            is_joining: raw.is_joining != 0,
            is_heard: raw.is_heard != 0,
            is_voting: raw.is_voting != 0,
            has_diverged: raw.has_diverged != 0,
            newest_version: raw.newest_version,
            slots_behind: raw.slots_behind,
            round_trip: Duration::from_nanos(raw.round_trip_ns),
        };
        Ok(all.into_iter().map(status).collect())
    }

    /// Waits until the change holds, and returns its member's number. After `OutcomeUnknown`, repeat it.
    ///
    /// With `force` it goes on although the cluster would survive less than it should.
    pub fn change_members(&self, change: MemberChange, force: bool, timeout: Option<Duration>) -> Result<Option<u32>, Error> {
        let (kind, id, role, address, quorums) = match change {
            MemberChange::Add { id, address, role } => (TRIREME_ADD_MEMBER, id, role as u32, Some(address), None),
            MemberChange::Remove { id, quorums } => (TRIREME_REMOVE_MEMBER, Some(id), 0, None, quorums),
            MemberChange::Replace { id, address } => (TRIREME_REPLACE_MEMBER, Some(id), 0, address, None),
            MemberChange::Move { id, address } => (TRIREME_MOVE_MEMBER, Some(id), 0, Some(address), None),
            MemberChange::SetRole { id, role, quorums } => (TRIREME_SET_ROLE, Some(id), role as u32, None, quorums),
            MemberChange::SetQuorums { quorums } => (TRIREME_SET_QUORUMS, None, 0, None, Some(quorums)),
        };
        let (mut strings, mut member) = (Strings::default(), id.map_or(-1, |id| id.try_into().unwrap_or(i32::MAX)));
        let (address, quorums) = (strings.add_optional(address)?, strings.add_optional(quorums)?);
        let raw = trireme_change {
            size: size_of::<trireme_change>(),
            kind,
            member,
            role,
            address,
            quorums,
            force: force.into(),
            reserved: 0,
        };
        checked(|error| unsafe { trireme_change_members(self.as_ptr(), &raw, milliseconds(timeout), &mut member, error) })?;
        Ok(member.try_into().ok())
    }

    /// Whether the others go on without this member. It takes a quarter of a second.
    pub fn is_ok_to_stop(&self, member: u32) -> Result<bool, Error> {
        let mut is_ok = 0;
        checked(|error| unsafe { trireme_is_ok_to_stop(self.as_ptr(), member, &mut is_ok, error) }).map(|()| is_ok != 0)
    }
    /// Asks this replica, if it is the sequencer, to let another member order. It does not wait.
    pub fn hand_over(&self, member: u32) -> Result<(), Error> {
        checked(|error| unsafe { trireme_hand_over(self.as_ptr(), member, error) })
    }
    /// Lets a replica that has forgotten votes take part again, where it waits for an operator.
    pub fn readmit(&self) -> Result<(), Error> {
        checked(|error| unsafe { trireme_readmit(self.as_ptr(), error) })
    }
}
