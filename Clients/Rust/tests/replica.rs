//! The crate against replicas in this process. They take UDP ports from BASE_PORT on, and directories in TMPDIR.
use std::future::Future;
use std::io::Write;
use std::os::unix::process::{CommandExt, ExitStatusExt};
use std::path::PathBuf;
use std::sync::atomic::{AtomicU16, Ordering};
use std::sync::{mpsc, Arc, Mutex};
use std::task::{Context, Poll, Wake, Waker};
use std::time::Duration;
use std::{env, process, thread};
use trireme::*;

/// The command "gate" waits for it.
static GATE: Mutex<()> = Mutex::new(());

/// A text that commands append to. A text with "!" has no snapshot.
#[derive(Default)]
struct Journal {
    text: Vec<u8>,
    alarm: Option<u64>,
    unsaved: std::ops::Range<usize>,
}

impl StateMachine for Journal {
    const NEWEST_VERSION: u32 = 2;

    fn apply(&mut self, data: &[u8], command: &mut Command) {
        match data {
            b"panic" => panic!("a poisoned command"),
            b"silent" => {}
            b"alarm" => self.alarm = Some(command.time_us() + 1000),
            b"gate" => drop(GATE.lock()),
            b"number" => command.reply(&command.session().unwrap().to_le_bytes()),
            b"session" => command.reply(&[command.session().is_some().into()]),
            _ => {
                self.text.extend(data);
                command.reply(&(self.text.len() as u64).to_le_bytes());
                command.emit(data);
            }
        }
    }
    fn answer(&self, data: &[u8], query: &mut Query) {
        assert!(data != b"panic");
        query.reply(&self.text);
    }
    fn next_timer(&self) -> Option<u64> {
        self.alarm
    }
    fn fire(&mut self, moment: &mut Moment) {
        self.alarm = None;
        moment.emit(b"rang");
    }
    fn session_ended(&mut self, _: u64, has_expired: bool, moment: &mut Moment) {
        moment.emit(if has_expired { b"expired" } else { b"closed" });
    }
    fn digest(&self) -> u64 {
        self.text.len() as u64
    }

    fn snapshot(&self, _: &mut SnapshotWriter) -> Result<(), Failure> {
        unreachable!("it writes pieces")
    }
    fn begin_snapshot(&mut self, _: &mut SnapshotWriter) -> Result<Progress, Failure> {
        assert!(!self.text.contains(&b'!'));
        self.unsaved = 0..self.text.len();
        Ok(Progress::More)
    }
    fn continue_snapshot(&mut self, _: usize, writer: &mut SnapshotWriter) -> Result<Progress, Failure> {
        match self.unsaved.next() {
            Some(place) => writer.write_all(&self.text[place..=place]).map(|()| Progress::More).map_err(Into::into),
            None => Ok(Progress::Done),
        }
    }
    fn restore(&mut self, data: &[u8], _: u32) -> Result<(), Failure> {
        self.text = data.into();
        Ok(())
    }
}

fn place(name: &str) -> PathBuf {
    env::temp_dir().join(format!("trireme-rust-{}-{name}", process::id()))
}

fn alone(name: &str, more: &str) -> Options {
    static USED: AtomicU16 = AtomicU16::new(0);
    // All clusters together have to stay within the 500 ports that the test has taken.
    let needed = if more.contains("shards") { 40 } else { 20 };
    let used = USED.fetch_add(needed, Ordering::Relaxed);
    assert!(used + needed <= 440, "the tests need more ports than they have taken");
    let port = env::var("BASE_PORT").map_or(20_000, |port| port.parse().unwrap()) + used;
    let json = format!(
        r#"{{"clusterID": "0123456789abcdef0123456789abcdef", "interface": "lo", "group": {{"port": {port}}}, "allowSingleCopy": true, "maximumCommandBytes": 65536,
        "refuseAfterMilliseconds": 60000, "log": {{"segmentMebibytes": 1, "segments": 8}}, "members": [{{"id": 0, "address": "127.0.0.1"}}]{more}}}"#
    );
    Options {
        cluster_json: Some(json),
        directory: place(name),
        format: true,
        log: Some(Arc::new(|_, _| {})),
        ..Options::default()
    }
}

fn ready(replica: ReplicaView) {
    while !replica.status().unwrap().is_ready {
        thread::sleep(Duration::from_millis(2));
    }
}

fn served(options: Options) -> (Replica, ConnectOptions) {
    let replica = Replica::open(options, |_| Journal::default()).unwrap();
    ready(replica.view());
    let address = format!("127.0.0.1:{}", replica.listen("127.0.0.1:0", None).unwrap());
    (replica, ConnectOptions { timeout: Some(Duration::from_secs(60)), ..ConnectOptions::new(address) })
}

/// The smallest runtime: it polls only when the future has woken it.
fn run<F: Future>(future: F) -> F::Output {
    struct Signal(Mutex<mpsc::Sender<()>>);
    impl Wake for Signal {
        fn wake(self: Arc<Self>) {
            let _ = self.0.lock().unwrap().send(());
        }
    }
    let (sender, woken) = mpsc::channel();
    let (waker, mut future) = (Waker::from(Arc::new(Signal(Mutex::new(sender)))), Box::pin(future));
    loop {
        match future.as_mut().poll(&mut Context::from_waker(&waker)) {
            Poll::Ready(result) => return result,
            Poll::Pending => woken.recv().unwrap(),
        }
    }
}

fn follow(feed: &mut Feed, length: usize) -> (Vec<u8>, Option<String>) {
    let (mut text, mut cursor) = (Vec::new(), None);
    while text.len() < length {
        let entries = run(feed.receive()).unwrap();
        text.extend(entries.all.into_iter().flat_map(|entry| entry.value));
        cursor = entries.cursor;
    }
    (text, cursor)
}

#[test]
fn futures_give_replies_reads_and_events() {
    let (replica, options) = served(alone("futures", ""));
    let (client, local) = (Client::connect(&options).unwrap(), Client::new(replica.view().attach().unwrap()).unwrap());
    let mut feed = Feed::events(Connection::open(&options).unwrap(), &Start::First).unwrap();
    run(async {
        let written = client.submit("a").await.unwrap();
        assert!(client.submit("silent").await.unwrap().value.is_empty());
        assert_eq!(
            (client.submit("session").await.unwrap().value, local.submit("session").await.unwrap().value),
            (vec![1], vec![0])
        );
        let stored: Position = written.position.to_string().parse().unwrap();
        assert_eq!(local.send(Request::query(Vec::new(), Strength::AtLeast(stored))).await.unwrap().value, b"a");
        let (too_large, next) = (client.submit(vec![0; 1 << 20]), client.submit("b"));
        let error = too_large.await.unwrap_err();
        assert!(error.code() == Code::CommandTooLarge && !error.may_have_executed());
        assert_eq!(next.await.unwrap().value, 2u64.to_le_bytes());
        client.submit("alarm").await.unwrap();
    });
    assert_eq!(follow(&mut feed, 6).0, b"abrang");
    client.close();
    assert_eq!(client.submit("c").wait().unwrap_err().code(), Code::Stopped);
    assert_eq!(follow(&mut feed, 6).0, b"closed");
    assert!(replica.view().metrics().unwrap().contains("\ntrireme_ready 1\n"));
    drop(replica);
    assert_eq!(local.submit("c").wait().unwrap_err().code(), Code::Stopped);
}

#[test]
fn a_feed_that_is_dropped_while_it_waits_gives_its_client_back() {
    struct Nobody;
    impl Wake for Nobody {
        fn wake(self: Arc<Self>) {}
    }
    let (replica, _) = served(alone("dropped", ""));
    // A replica has 64 clients.
    for _ in 0..100 {
        let connection =
            (0..6_000).find_map(|_| replica.view().attach().map_err(|_| thread::sleep(Duration::from_millis(10))).ok());
        let mut feed = Feed::events(connection.unwrap(), &Start::Newest).unwrap();
        assert!(Box::pin(feed.receive()).as_mut().poll(&mut Context::from_waker(&Waker::from(Arc::new(Nobody)))).is_pending());
    }
}

#[test]
fn more_requests_than_the_window_keep_their_order() {
    let (_replica, options) = served(alone("window", ""));
    let client = Client::connect(&ConnectOptions { outstanding: 64, ..options }).unwrap();
    let all: Vec<_> = (0..5_000).map(|_| client.submit("x")).collect();
    // Those that are awaited outlive the client.
    drop(client);
    for (length, pending) in (1u64..).zip(all) {
        assert_eq!(pending.wait().unwrap().value, length.to_le_bytes());
    }
}

#[test]
fn a_panic_that_changes_nothing_leaves_the_replica_running() {
    let unmade = Replica::open(alone("unmade", ""), |_| -> Journal { panic!("no state") });
    assert_eq!(unmade.err().unwrap().code(), Code::StateMachine);
    let (replica, options) = served(Options { log: Some(Arc::new(|_, _| panic!("no log"))), ..alone("panics", "") });
    let client = Client::connect(&options).unwrap();
    client.submit("!").wait().unwrap();
    let (refused, answered) = (client.read("panic"), client.read(""));
    assert_eq!((refused.wait().unwrap_err().code(), answered.wait().unwrap().value), (Code::InvalidArgument, b"!".to_vec()));
    assert_eq!(replica.view().backup(&BackupFile::new(place("none")), None).unwrap_err().code(), Code::StateMachine);
    client.submit("?").wait().unwrap();
}

#[test]
fn panics_in_reads_do_not_wait_for_a_full_stderr() {
    let options = alone("unread", "");
    if let Ok(json) = env::var("UNREAD") {
        let (_replica, options) = served(Options { cluster_json: Some(json), ..options });
        let client = Client::connect(&options).unwrap();
        return (0..1500).for_each(|_| assert_eq!(client.read("panic").wait().unwrap_err().code(), Code::InvalidArgument));
    }
    let mut command = process::Command::new(env::current_exe().unwrap());
    command.args(["--nocapture", "panics_in_reads"]).env("UNREAD", options.cluster_json.unwrap());
    let mut child = command.stdout(process::Stdio::null()).stderr(process::Stdio::piped()).spawn().unwrap();
    assert!(child.wait().unwrap().success());
    let said = String::from_utf8(child.wait_with_output().unwrap().stderr).unwrap();
    assert!((1..1500).contains(&said.matches("panicked at").count()), "{said}");
}

#[test]
fn a_panic_in_apply_aborts_the_process() {
    let options = alone("poisoned", "");
    if let Ok(json) = env::var("POISONED") {
        let (_replica, options) = served(Options { cluster_json: Some(json), ..options });
        return drop(Client::connect(&options).unwrap().submit("panic").wait());
    }
    let mut child = process::Command::new(env::current_exe().unwrap());
    let output = child.args(["--nocapture", "a_panic_in_apply"]).env("POISONED", options.cluster_json.unwrap()).output().unwrap();
    assert_eq!(output.status.signal(), Some(6));
    let said = String::from_utf8_lossy(&output.stderr);
    assert!(said.contains("a poisoned command") && !said.contains("cannot unwind"), "{said}");
}

#[test]
fn a_backup_begins_a_new_cluster() {
    let (old, file) = (alone("old", ""), BackupFile::new(place("backup")));
    let (replica, options) = served(old.clone());
    Client::connect(&options).unwrap().submit("kept").wait().unwrap();
    let summary = replica.view().backup(&file, None).unwrap();
    assert_eq!(verify_backup(&file).unwrap().slot, summary.slot);
    drop(replica);
    assert!(recover(old, |_| Journal::default(), place("recovered"), None, |found| found.slot > 0).unwrap().slot >= summary.slot);

    let mut new = Options { format: false, ..alone("new", "") };
    new.cluster_json = new.cluster_json.map(|json| json.replace("0123456789abcdef0123456789abcdef", &summary.new_cluster_id));
    restore(new.clone(), &file).unwrap();
    let (_replica, options) = served(new);
    assert_eq!(Client::connect(&options).unwrap().read("").wait().unwrap().value, b"kept");
}

#[test]
fn a_host_routes_by_key_and_merges_its_feeds() {
    let shards =
        r#", "shards": [{"id": 0, "members": [0], "ranges": [0, 9999]}, {"id": 1, "members": [0], "ranges": [10000, 16383]}]"#;
    let host = Host::open(alone("host", shards), |place| Journal { text: vec![b'0' + place.shard as u8], ..Journal::default() })
        .unwrap();
    [0, 1].into_iter().for_each(|shard| ready(host.shard(shard).unwrap()));
    let attach = || host.attach(&ConnectOptions::default()).unwrap();
    let client = Client::new(attach()).unwrap();
    // The key "a" is in range 15495, and "b" in 3300.
    let append = |key: &str, text: &str| client.send(Request::command(text.into()).key(key.into())).wait().unwrap();
    append("a", "x");
    assert_eq!(client.send(Request::query(Vec::new(), Strength::Local).key("a".into())).wait().unwrap().value, b"1x");
    let (text, cursor) = follow(&mut Feed::events(attach(), &Start::First).unwrap(), 1);
    append("b", "y");
    let (rest, _) = follow(&mut Feed::events(attach(), &Start::Cursor(cursor.unwrap())).unwrap(), 1);
    assert_eq!((text, rest), (b"x".to_vec(), b"y".to_vec()));
}

#[test]
fn a_shard_that_is_down_does_not_hold_up_the_others() {
    let port = env::var("BASE_PORT").map_or(20_000, |port| port.parse().unwrap());
    let shards =
        r#", "shards": [{"id": 0, "members": [0], "ranges": [0, 9999]}, {"id": 1, "members": [1], "ranges": [10000, 16383]}]"#;
    let hosts = format!(r#""127.0.0.1", "clientPort": {port}}}, {{"id": 1, "address": "127.0.0.1", "clientPort": {}"#, port + 4);
    let mut options = alone("down", shards);
    options.cluster_json = options.cluster_json.map(|json| json.replace(r#""127.0.0.1""#, &hosts));
    let [_staying, lost] = [0, 1].map(|id| {
        Host::open(Options { id, directory: place(&format!("down-{id}")), ..options.clone() }, |_| Journal::default()).unwrap()
    });
    let client = Client::connect(&ConnectOptions {
        by_key: true,
        outstanding: 8,
        silence_timeout: Some(Duration::from_millis(500)),
        timeout: Some(Duration::from_secs(120)),
        ..ConnectOptions::new(format!("127.0.0.1:{port}"))
    })
    .unwrap();
    let append = |key: &str| client.send(Request::command("x".into()).key(key.into()));
    append("a").wait().unwrap();
    drop(lost);
    let mut waiting: Vec<_> = (0..100).map(|_| append("a")).collect();
    assert_eq!(append("b").wait().unwrap().value, 1u64.to_le_bytes());
    let refusal = waiting.pop().unwrap().wait().unwrap_err();
    assert!(refusal.code() == Code::Unavailable && !refusal.may_have_executed(), "{refusal}");
}

#[test]
fn a_request_to_stop_that_comes_three_times_does_not_end_the_process() {
    extern "C" {
        fn raise(signal: i32) -> i32;
        fn kill(process: u32, signal: i32) -> i32;
    }
    if env::var("SIGNALLED").is_ok() {
        let termination = Termination::block_signals();
        // The thread and the process each keep one copy of a signal.
        assert_eq!(unsafe { (raise(2), raise(15), kill(process::id(), 15)) }, (0, 0, 0));
        return termination.wait_for_signal();
    }
    let mut child = process::Command::new(env::current_exe().unwrap());
    // The threads of the test harness must block the signals, too.
    unsafe {
        child.pre_exec(|| {
            Termination::block_signals();
            Ok(())
        })
    };
    let output = child.arg("a_request_to_stop").env("SIGNALLED", "1").output().unwrap();
    assert!(output.status.success(), "{output:?}");
}

#[test]
fn an_agent_answers_a_socket_and_ends_when_it_panics() {
    use std::os::unix::{io::AsFd, net::UnixDatagram};
    let (replica, _) = served(alone("agent", ""));
    let ((outside, inside), (last, ended)) = (UnixDatagram::pair().unwrap(), mpsc::channel());
    let watched = inside.try_clone().unwrap();
    let work = move |mut turn: Turn| {
        turn.collect(|done| drop(inside.send(done.value().unwrap())));
        let mut byte = [0];
        if turn.is_last() {
            last.send(()).unwrap();
        } else if turn.is_readable() {
            inside.recv(&mut byte).unwrap();
            assert!(&byte != b"!" && turn.send(Request::command(&byte[..]), 0).unwrap());
        }
    };
    let _agent =
        replica.view().start_agent(&AgentOptions { descriptor: Some(watched.as_fd()), ..AgentOptions::default() }, work).unwrap();
    for length in 1..=3u64 {
        let mut reply = [0; 8];
        outside.send(b"a").and_then(|_| outside.recv(&mut reply)).unwrap();
        assert_eq!(reply, length.to_le_bytes());
    }
    outside.send(b"!").unwrap();
    // The channel closes when the closure is dropped.
    assert_eq!(ended.iter().count(), 1);
}

#[test]
fn waiting_commands_do_not_pass_one_that_an_ended_session_refuses() {
    let (replica, options) = served(alone("ended", ""));
    let client = Client::connect(&ConnectOptions { outstanding: 1, ..options }).unwrap();
    let local = Client::new(replica.view().attach().unwrap()).unwrap();
    let number = client.submit("number").wait().unwrap();
    local.send(Request::close_session(SessionId::of(&number.value, number.position).unwrap())).wait().unwrap();
    let gate = GATE.lock().unwrap();
    let _blocked = local.submit("gate");
    thread::sleep(Duration::from_millis(20));
    let pending: Vec<_> = (0..10).map(|_| client.submit("a")).collect();
    drop(gate);
    assert!(pending.into_iter().all(|one| matches!(one.wait(), Err(error) if error.code() == Code::SessionEnded)));
    assert_eq!(client.submit("b").wait().unwrap().value, 1u64.to_le_bytes());
}

#[test]
fn a_local_session_executes_a_command_once() {
    let (replica, _) = served(alone("session", ""));
    let client = Client::new(replica.view().attach().unwrap()).unwrap();
    let opened = client.send(Request::open_session(Duration::from_secs(600))).wait().unwrap();
    let session = SessionId::of(&opened.value, opened.position).unwrap();
    let send =
        |number| client.send(Request::command(b"a".to_vec()).id(CommandId { session, number, oldest_unanswered: 0 })).wait();
    let (first, copy, next) = (send(0).unwrap(), send(0).unwrap(), send(1).unwrap());
    assert!(first.value == copy.value && next.value == 2u64.to_le_bytes() && first.position < next.position);
    client.send(Request::keep_alive(session, 2)).wait().unwrap();
    assert_eq!(send(0).unwrap_err().code(), Code::NumberRetired);
    client.send(Request::close_session(session)).wait().unwrap();
    assert_eq!(send(2).unwrap_err().code(), Code::SessionEnded);
}

#[test]
fn holds_snapshots_members_and_timeouts() {
    let (replica, options) = served(alone("operations", ""));
    let (view, client) = (replica.view(), Client::connect(&options).unwrap());
    let position = client.submit("a").wait_timeout(Duration::from_secs(60)).unwrap().unwrap().position;
    let mut feed = Feed::events(view.attach().unwrap(), &Start::After(position)).unwrap();
    assert!(feed.wait_timeout(Duration::from_millis(5)).is_none());
    client.submit("b").wait().unwrap();
    assert_eq!(feed.wait().unwrap().all[0].value, b"b");
    assert!(view.feed_bounds(FeedKind::Events).unwrap().unwrap().1 > position);

    let hold = FeedHold { name: "audit".into(), kind: FeedKind::Events, after: None, bound_bytes: 1 << 20 };
    view.set_hold(&hold, None).unwrap();
    let remote = RemoteHold::new(&options, "audit", FeedKind::Events, 1 << 20).unwrap();
    remote.keep(&Start::After(position), None).unwrap();
    assert_eq!(view.holds(None).unwrap(), [FeedHold { after: Some(position), ..hold }]);
    remote.release(None).unwrap();
    assert_eq!(view.holds(None).unwrap(), []);

    assert!(view.snapshot(None).unwrap() > position.slot());
    assert_eq!(view.reload_keys().unwrap_err().code(), Code::InvalidConfiguration);
    let mut status = view.status().unwrap();
    let learner = MemberChange::Add { id: None, address: "127.0.0.1", role: MemberRole::Learner };
    assert_eq!(view.change_members(learner, true, None).unwrap(), Some(1));
    while status.members != 2 {
        status = view.await_status(&status, None).unwrap();
    }
    assert!(view.members().unwrap()[1].role == MemberRole::Learner && !view.is_ok_to_stop(0).unwrap());
}

/// It counts commands. One of one byte goes to that partition, and others go to all. `hook` runs in each.
struct Tally {
    count: u8,
    hook: Arc<dyn Fn() + Send + Sync>,
}

impl StateMachine for Tally {
    const ROUTE: Option<fn(&[u8], bool) -> u64> = Some(|data, _| if let [key] = data { (*key).into() } else { ALL_PARTITIONS });
    const APPLY_ALL: Option<fn(&mut [&mut Self], &[u8], &mut Command)> =
        Some(|all, _, _| all.iter_mut().for_each(|one| one.count += 1));
    const ANSWER_ALL: Option<fn(&[&Self], &[u8], &mut Query)> = Some(|all, _, query| query.reply(&[all[0].count, all[1].count]));

    fn apply(&mut self, _: &[u8], _: &mut Command) {
        (self.hook)();
        self.count += 1;
    }
    fn digest(&self) -> u64 {
        self.count.into()
    }
    fn snapshot(&self, writer: &mut SnapshotWriter) -> Result<(), Failure> {
        Ok(writer.write_all(&[self.count])?)
    }
    fn restore(&mut self, data: &[u8], _: u32) -> Result<(), Failure> {
        self.count = data[0];
        Ok(())
    }
}

#[test]
fn a_command_spans_partitions() {
    let replica =
        Replica::open(alone("spanning", r#", "partitions": 2"#), |_| Tally { count: 0, hook: Arc::new(|| {}) }).unwrap();
    let client = Client::new(replica.view().attach().unwrap()).unwrap();
    client.submit([1]).wait().and_then(|_| client.submit("all").wait()).unwrap();
    assert_eq!(client.read("all").wait().unwrap().value, [1, 2]);
}

#[test]
fn a_replica_that_is_dropped_in_apply_keeps_its_state_until_apply_returns() {
    let (slot, (sender, seen)) = (Arc::new(Mutex::new(None::<Replica>)), mpsc::channel());
    let (own, sender) = (slot.clone(), Mutex::new(sender));
    let hook = Arc::new(move || {
        let replica = own.lock().unwrap().take().unwrap();
        let refusal = replica.view().snapshot(None).unwrap_err().code();
        drop(replica);
        thread::sleep(Duration::from_millis(50));
        sender.lock().unwrap().send(refusal).unwrap();
    });
    let replica = Replica::open(alone("dropping", ""), move |_| Tally { count: 0, hook: hook.clone() }).unwrap();
    let client = Client::new(replica.view().attach().unwrap()).unwrap();
    *slot.lock().unwrap() = Some(replica);
    let _pending = client.submit([0]);
    // The channel closes when the state is dropped.
    assert_eq!(seen.iter().collect::<Vec<_>>(), [Code::InvalidArgument]);
}

/// A total that is in a file of each snapshot, and not in its payload.
#[derive(Default)]
struct Totals {
    now: AtomicU16,
    frozen: AtomicU16,
}

impl StateFiles for Totals {
    fn open(&self, _: &std::path::Path, saved: Option<&std::path::Path>) -> Result<(), Failure> {
        let total = saved.map(|folder| std::fs::read_to_string(folder.join("total"))).transpose()?;
        self.now.store(total.map_or(Ok(0), |text| text.parse())?, Ordering::Relaxed);
        Ok(())
    }
    fn save(&self, folder: &std::path::Path) -> Result<(), Failure> {
        Ok(std::fs::write(folder.join("total"), self.frozen.load(Ordering::Relaxed).to_string())?)
    }
}

#[derive(Default)]
struct OnDisk(Arc<Totals>);

impl StateMachine for OnDisk {
    const FILES: Option<fn(&Self) -> Arc<dyn StateFiles>> = Some(|machine| machine.0.clone());

    fn apply(&mut self, data: &[u8], command: &mut Command) {
        assert!(data != b"fail" || fail("the disk is gone", false));
        command.reply(&[self.0.now.fetch_add(1, Ordering::Relaxed) as u8 + 1]);
    }
    fn digest(&self) -> u64 {
        self.0.now.load(Ordering::Relaxed).into()
    }
    fn snapshot(&self, _: &mut SnapshotWriter) -> Result<(), Failure> {
        self.0.frozen.store(self.0.now.load(Ordering::Relaxed), Ordering::Relaxed);
        Ok(())
    }
    fn restore(&mut self, _: &[u8], _: u32) -> Result<(), Failure> {
        Ok(())
    }
}

#[test]
fn a_state_on_disk_comes_back_and_a_failure_is_no_reply() {
    let options = alone("disk", "");
    for (format, total) in [(true, 1), (false, 2)] {
        let replica = Replica::open(Options { format, ..options.clone() }, |_| OnDisk::default()).unwrap();
        while !replica.view().status().map(|status| status.is_ready && status.cluster_version >= 20).unwrap() {
            thread::sleep(Duration::from_millis(2));
        }
        let client = Client::new(replica.view().attach().unwrap()).unwrap();
        assert_eq!(run(client.submit("add")).unwrap().value, [total]);
        let backup = PooledBackup { file: BackupFile::new(place(&format!("pooled-{total}"))), pool: place("pool") };
        assert_eq!(replica.view().backup_to_pool(&backup, None).unwrap().slot, backup.verify().unwrap().slot);
        assert!(format || run(client.submit("fail")).is_err());
    }
}
