// The parts of sentences that depend on who reads them: mostly the flag, call or setting that cures a failure.

public struct Phrase: Sendable, Hashable {
    private let command: String
    private let swift: String
    private let c: String

    /// A wording that is left out equals the one before it.
    package init(_ command: String, swift: String? = nil, c: String? = nil) {
        self.command = command
        self.swift = swift ?? command
        self.c = c ?? self.swift
    }

    func text(_ wording: Wording) -> String {
        switch wording {
        case .command: command
        case .swift: swift
        case .c: c
        }
    }
}

extension Phrase {
    package static func command(_ text: String, swift: String) -> Phrase { Phrase(text, swift: swift) }
    /// For a call that only programs make.
    package static func swift(_ text: String, c: String) -> Phrase { Phrase(text, c: c) }
    /// Advice that a program cannot follow.
    package static func onlyCommand(_ text: String) -> Phrase { Phrase(text, swift: "") }
    /// Advice that a C program cannot follow.
    package static func notForC(_ text: String) -> Phrase { Phrase(text, c: "") }
    /// A setting that Swift and the cluster file spell alike.
    package static func setting(_ name: String) -> Phrase {
        Phrase(name, swift: "Configuration." + name, c: "the cluster file's " + name)
    }

    // MARK: Flags

    package static let format: Phrase = Phrase("--format", swift: "format: true", c: "TRIREME_FORMAT")
    package static let join: Phrase = Phrase("--join", swift: "joins: true", c: "TRIREME_JOIN")
    package static let force: Phrase = Phrase("--force", swift: "force: true", c: "force")
    package static let allowStale: Phrase = Phrase("--allow-stale", swift: "allowStale: true", c: "TRIREME_ALLOW_STALE")
    package static let key: Phrase = Phrase("--key", swift: "keyFile:", c: "key_file")
    package static let from: Phrase = Phrase("--from", swift: "the parameter from:", c: "the argument from")
    package static let id: Phrase = Phrase("--id", swift: "id:", c: "the member")
    package static let quorumFlags: Phrase = Phrase(
        "--quorums, --grid, --groups or --rules", swift: "quorums:", c: "the quorums")
    package static let skipLost: Phrase = Phrase("--skip-lost", swift: "skipsLostCommands")
    package static let toAddress: Phrase = Phrase("--address", swift: "to")

    // MARK: Commands

    package static let run: Phrase = Phrase("run", swift: "call")
    package static let memberAdd: Phrase = Phrase(
        "trireme member add", swift: "Replica.addMember", c: "trireme_change_members")
    package static let memberRole: Phrase = Phrase(
        "trireme member role", swift: "Replica.setRole", c: "trireme_change_members")
    package static let memberQuorums: Phrase = Phrase(
        "trireme member quorums", swift: "Replica.setQuorums", c: "trireme_change_members")
    package static let memberMove: Phrase = Phrase(
        "trireme member move", swift: "Replica.move(_:to:) for member", c: "trireme_change_members for member")
    package static let memberList: Phrase = Phrase(
        "trireme member list", swift: "Replica.members", c: "trireme_get_members")
    package static let memberFilePrints: Phrase = Phrase(
        "trireme member file prints", swift: "Replica.configurationInForce gives", c: "trireme_get_configuration gives")
    package static let readmit: Phrase = Phrase(
        "trireme member readmit", swift: "Replica.readmit()", c: "trireme_readmit")
    package static let resync: Phrase = Phrase("trireme member resync", swift: "Replica.resync()", c: "trireme_resync")
    package static let resyncFrom: Phrase = Phrase(
        "trireme member resync --from", swift: "Replica.resync(from:)", c: "trireme_resync")
    package static let backup: Phrase = Phrase("trireme backup", swift: "Replica.backup(to:)", c: "trireme_backup")
    package static let staleBackup: Phrase = Phrase(
        "trireme backup --allow-stale", swift: "Replica.backup(to:allowStale: true)",
        c: "trireme_backup with TRIREME_ALLOW_STALE")
    package static let restore: Phrase = Phrase("trireme restore", swift: "Replica.restore", c: "trireme_restore")
    package static let recover: Phrase = Phrase("trireme recover", swift: "Replica.recover", c: "trireme_recover")
    package static let recoverBefore: Phrase = Phrase(
        "trireme recover --before-slot", swift: "Replica.recover with beforeSlot:",
        c: "trireme_recover with before_slot")
    package static let serveSkippingLost: Phrase = Phrase(
        "'trireme serve --skip-lost'", swift: "Configuration.skipsLostCommands",
        c: "skipsLostCommands in the cluster file")
    package static let reloadKeysThere: Phrase = Phrase(
        "send that replica SIGHUP", swift: "call Replica.reloadKeys() there", c: "call trireme_reload_keys there")

    // MARK: Settings

    package static let clusterFile: Phrase = Phrase("cluster file", swift: "configuration", c: "cluster file")
    package static let segmentMebibytes: Phrase = Phrase(
        "log.segmentMebibytes", swift: "segmentMebibytes", c: "log.segmentMebibytes")
    package static let segments: Phrase = Phrase("log.segments", swift: "segments", c: "log.segments")
    package static let readmitIsManual: Phrase = Phrase(
        "readmit is manual", swift: "readmission is manual", c: "readmit is manual")

    // MARK: Calls that only programs make

    package static let cancelled: Phrase = Phrase("the task was cancelled", c: "the time was up")
    package static let oldestUnanswered: Phrase = Phrase("oldestUnanswered", c: "oldest_unanswered")
}
