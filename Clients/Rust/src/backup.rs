//! Backups, and new clusters that begin with one. All pointers outlive the calls that get them.
use crate::error::{checked, size_of, Error, Strings};
use crate::machine::{Place, StateMachine};
use crate::options::{accepts_loss, Hooks, Options};
use crate::sys::*;
use std::os::raw::c_int;
use std::path::{Path, PathBuf};

/// Where a backup is, and how it is written.
#[derive(Clone, Debug, Default)]
pub struct BackupFile {
    /// The file.
    pub path: PathBuf,
    /// From `trireme keygen`, for an encrypted backup.
    pub key_file: Option<PathBuf>,
    /// Takes what the replica has executed, without asking the others.
    pub allow_stale: bool,
}

impl BackupFile {
    /// A plain backup.
    pub fn new(path: impl Into<PathBuf>) -> Self {
        Self { path: path.into(), ..Self::default() }
    }
    pub(crate) fn raw(&self, strings: &mut Strings) -> Result<trireme_backup_file, Error> {
        Ok(trireme_backup_file {
            size: size_of::<trireme_backup_file>(),
            flags: u32::from(self.allow_stale) * TRIREME_ALLOW_STALE,
            path: strings.add(&self.path)?,
            key_file: strings.add_optional(self.key_file.as_ref())?,
            pool: std::ptr::null(),
        })
    }
}

/// A backup of a state with files, which keeps them in a folder that several backups share. Each adds only the files that are new.
#[derive(Clone, Debug)]
pub struct PooledBackup {
    /// The backup itself.
    pub file: BackupFile,
    /// The folder. It is made if it is absent.
    pub pool: PathBuf,
}

impl PooledBackup {
    pub(crate) fn raw(&self, strings: &mut Strings) -> Result<trireme_backup_file, Error> {
        Ok(trireme_backup_file { pool: strings.add(&self.pool)?, ..self.file.raw(strings)? })
    }
    /// As [`verify_backup`].
    pub fn verify(&self) -> Result<BackupSummary, Error> {
        let mut strings = Strings::default();
        let file = self.raw(&mut strings)?;
        BackupSummary::of(|summary, error| unsafe { trireme_verify_backup(&file, summary, error) })
    }
    /// As [`restore`].
    pub fn restore(&self, options: Options) -> Result<(), Error> {
        let (hooks, mut strings) = (Hooks::without_machine(options), Strings::default());
        let (options, file) = (hooks.raw(&mut strings)?, self.raw(&mut strings)?);
        checked(|error| unsafe { trireme_restore(&options, &file, error) })
    }
}

/// What a backup holds.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct BackupSummary {
    /// A `clusterID` for a cluster that begins with it. Give all members the same.
    pub new_cluster_id: String,
    /// It has the state after this slot.
    pub slot: u64,
    /// The agreed time of that slot, in microseconds since 1970.
    pub time_us: u64,
}

impl BackupSummary {
    pub(crate) fn of(call: impl FnOnce(*mut trireme_backup_summary, *mut trireme_error) -> c_int) -> Result<Self, Error> {
        let mut raw = trireme_backup_summary { size: size_of::<trireme_backup_summary>(), ..Default::default() };
        checked(|error| call(&mut raw, error))?;
        let new_cluster_id = format!("{:016x}{:016x}", raw.new_cluster.high, raw.new_cluster.low);
        Ok(Self { new_cluster_id, slot: raw.slot, time_us: raw.time_us })
    }
}

/// Reads a whole backup, and checks it.
pub fn verify_backup(file: &BackupFile) -> Result<BackupSummary, Error> {
    let mut strings = Strings::default();
    let file = file.raw(&mut strings)?;
    BackupSummary::of(|summary, error| unsafe { trireme_verify_backup(&file, summary, error) })
}

/// Makes the directory of a member of a new cluster. Call it for every member, and then open all of them.
pub fn restore(options: Options, file: &BackupFile) -> Result<(), Error> {
    let (hooks, mut strings) = (Hooks::without_machine(options), Strings::default());
    let (options, file) = (hooks.raw(&mut strings)?, file.raw(&mut strings)?);
    checked(|error| unsafe { trireme_restore(&options, &file, error) })
}

/// When too many members are lost for good: writes a backup of what a stopped member's directory holds, if `accepts` agrees.
///
/// `before_slot` leaves out that slot and all later ones, such as one on which the state machine panics.
pub fn recover<M: StateMachine>(
    options: Options,
    make: impl Fn(Place) -> M + Send + Sync + 'static,
    path: impl AsRef<Path>,
    before_slot: Option<u64>,
    accepts: impl Fn(&trireme_survival) -> bool + Send + Sync + 'static,
) -> Result<BackupSummary, Error> {
    let (mut hooks, mut strings) = (Hooks::new(options, make), Strings::default());
    hooks.accepts_loss = Some(Box::new(accepts));
    let recovery = trireme_recovery {
        size: size_of::<trireme_recovery>(),
        reserved: 0,
        path: strings.add(path.as_ref())?,
        before_slot: before_slot.map_or(0, |slot| slot.max(1)),
        accepts_loss: Some(accepts_loss),
    };
    let options = hooks.raw(&mut strings)?;
    BackupSummary::of(|summary, error| unsafe { trireme_recover(&options, &recovery, summary, error) })
}
