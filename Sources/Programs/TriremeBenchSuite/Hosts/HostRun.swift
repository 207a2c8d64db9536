// A measured replica on a daemon's host: its directory, its process and the pages that it shares with the daemon.
import CTrireme
import FoundationEssentials
import Glibc
import Trireme
import TriremeBench
import TriremeCLISupport
import TriremeEncryption
import TriremeReports
import TriremeRuntime
import TriremeStorage
import TriremeTerminal

final class HostRun {
    let configuration: Configuration
    let replica: ChildProcess
    private let directory: String
    var data: String { directory + "/replica" }

    private let page: BenchPage
    private let counters: UnsafeMutablePointer<UInt64>
    private let descriptors: [Int32]
    private var pageChanges = WordChanges(words: BenchPage.wordCount)
    private var counterChanges = WordChanges(words: CountersLayout.fileBytes / 8)
    private var processChanges = WordChanges(words: HostRun.processWords.count)
    private var logBytes = 0
    /// Processor time, physical memory, and how much of the log has been made.
    static let processWords = 0..<3
    /// What the replica prints.
    private let output: Int32
    private var line: [UInt8] = []
    private var isToldEnd = false

    private static let lineMaximum = 4_096
    /// What the daemon was started with.
    private static let inheritedIO = getenv("TRIREME_IO").map { String(cString: $0) }

    /// Makes the directory, and starts the replica.
    init(_ daemon: BenchDaemon, _ order: ReplicaOrder, clusterFile: String, keyFile: String?, commands: Data) throws {
        let labour = order.commandMicroseconds > 0 ? Labour(microseconds: order.commandMicroseconds) : Labour()
        guard let service = daemon.service(order.service, labour) else {
            throw CLIError("there is no service \"\(order.service)\" here")
        }
        guard order.replica == daemon.replica else {
            throw CLIError("this host has replica \(daemon.replica), not \(order.replica)")
        }
        guard let parent = daemon.directory else {
            throw CLIError("it only runs clients: start it with --config, --replica and --data")
        }
        var order = order
        let directory = try DaemonDirectory.makeRun(in: parent)
        var opened: [Int32] = []
        var isWhole = false
        defer {
            if !isWhole {
                for descriptor in opened { close(descriptor) }
                try? FileManager.default.removeItem(atPath: directory)
            }
        }
        let file = directory + "/cluster.json"
        if order.payload == .file { try CommandPool.write(commands, to: BenchWorkspace.commands(beside: file)) }
        if let keyFile {
            try KeyFile(text: keyFile, path: BenchWorkspace.keyName).create(
                at: "\(directory)/\(BenchWorkspace.keyName)")
        }
        // The controller does not choose the device that this host writes to, nor know the name of its card.
        var sent = try ClusterFile.parse(clusterFile.utf8)
        daemon.devices.assign(in: &sent, first: daemon.replica)
        sent.interface = daemon.configuration.interface
        // A profile would override the poll time that the run wants to try.
        if sent.pollMicroseconds == nil { order.placement = order.placement ?? daemon.profile?.words }
        try ClusterFileText.write(sent, to: file)
        configuration = try daemon.readClusterFile(file)
        if configuration.durability == .disk {
            try BenchWorkspace.requireDisk(directory)
            try BenchWorkspace.checkRoom(directory, configuration, replicas: 1, stateBytes: service.stateBytes)
        }
        // For what `--limits` measures in this process.
        let io = configuration.io == .automatic ? Self.inheritedIO : configuration.io.rawValue
        if let io { setenv("TRIREME_IO", io, 1) } else { unsetenv("TRIREME_IO") }
        var pageFile: Int32 = -1
        page = try BenchPage(memoryFile: &pageFile)
        opened.append(pageFile)
        var countersFile: Int32 = -1
        guard let memory = trm_memory_file(CountersLayout.fileBytes, &countersFile) else {
            throw CLIError("there is no memory for the counters (\(String(cString: strerror(-countersFile))))")
        }
        opened.append(countersFile)
        counters = memory.assumingMemoryBound(to: UInt64.self)
        var pipes: [Int32] = [-1, -1]
        guard pipe(&pipes) == 0 else {
            throw CLIError("no pipe can be made (\(String(cString: strerror(errno))))")
        }
        opened += pipes
        output = pipes[0]
        for end in pipes { _ = fcntl(end, F_SETFD, FD_CLOEXEC) }
        _ = fcntl(output, F_SETFL, O_NONBLOCK)
        mkdir(directory + "/replica", 0o700)
        // The replica maps the daemon's memory: pages of a file on a disk would be written back now and then.
        let mine = "/proc/\(getpid())/fd"
        replica = try ChildProcess(
            name: "replica \(order.replica)",
            arguments: order.arguments(
                clusterFile: file, data: directory + "/replica", page: "\(mine)/\(pageFile)",
                counters: "\(mine)/\(countersFile)", labour: labour, replicasHere: daemon.replicasHere),
            output: pipes[1])
        self.directory = directory
        descriptors = opened
        isWhole = true
    }
    deinit {
        trm_shared_page_unmap(counters, CountersLayout.fileBytes)
        for descriptor in descriptors { close(descriptor) }
    }

    /// The controller's part of the page.
    func control(_ changes: [UInt8]) throws(CLIError) {
        try WordChanges.apply(changes, to: BenchPage.controlWords) { page[word: $0] = $1 }
    }

    /// Tells the controller what is new. The page says when the counters are there, so it is read before them, and sent after them.
    func update(_ connection: HostConnection) throws(CLIError) {
        let news = pageChanges.take(BenchPage.replicaWords) { page[word: $0] }
        try connection.send(
            changes: counterChanges.take(0..<CountersLayout.fileBytes / 8) { trm_load_acquire_u64(counters + $0) },
            .counters)
        if replica.isRunning {
            if !page.isReady { logBytes = LogProgress.size(of: [data]) }
            let process = [replica.cpuNanoseconds, replica.residentBytes, UInt64(logBytes)]
            try connection.send(changes: processChanges.take(Self.processWords) { process[$0] }, .process)
        }
        try connection.send(changes: news, .page)
        let hasEnded = !replica.isRunning
        for line in takeLines() {
            Terminal.say(line)
            try connection.send(HostAnswer.said(line))
        }
        guard hasEnded, !isToldEnd else { return }
        isToldEnd = true
        try connection.send(HostAnswer.ended(replica.ending))
    }

    /// Whole lines of what the replica has printed.
    private func takeLines() -> [String] {
        var lines: [String] = []
        var bytes = [UInt8](repeating: 0, count: 4_096)
        while true {
            let count = read(output, &bytes, bytes.count)
            guard count > 0 else { return lines }
            for byte in bytes.prefix(count) {
                if byte == UInt8(ascii: "\n") || line.count == Self.lineMaximum {
                    lines.append(String(decoding: line, as: UTF8.self))
                    line.removeAll()
                }
                if byte != UInt8(ascii: "\n") { line.append(byte) }
            }
        }
    }

    func endReplica() {
        page.phase = .stop
        [replica].end(signal: 0, patienceMilliseconds: 5_000)
    }
    /// Ends the replica and removes its files.
    func end() {
        endReplica()
        BenchDevices.erase(of: data)
        try? FileManager.default.removeItem(atPath: directory)
    }
}
