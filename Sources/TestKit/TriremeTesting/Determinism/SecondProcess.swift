// Has a new process of this executable run the calling test up to the same call, execute the steps there, and end.
// A forked process would keep the hash seed and the addresses.
import Glibc
import Trireme
import TriremeCore

enum SecondProcess {
    /// Holds the first process's id and the descriptors of the order and the answers.
    private static let variable = "TRIREME_SECOND_PROCESS"
    private static let timeoutSeconds = 300

    /// What the first process asks for.
    struct Order {
        var site: String
        /// The last call from there that may be meant.
        var lastCall: Int
        var failedSites: [String]
        var steps: [Step]
        var versions: ClosedRange<Int>
        /// The first process's results, as an answer has them.
        var expected: [UInt8]
        /// The wall clock's second in which the first process had those.
        var second: Int
        var answers: Int32 = -1
    }

    // MARK: In the second process

    /// `nil` in the first process, and in processes that a test starts.
    static let order: Order? = {
        let words = getenv(variable).map { String(cString: $0).split(separator: " ").compactMap { Int32($0) } } ?? []
        guard words.count == 3, words[0] == getppid() else { return nil }
        do {
            var order = try Order(try ScratchFile.read(words[1]))
            order.answers = words[2]
            return order
        } catch {
            leave("it cannot read its order: \(error)")
        }
    }()

    fileprivate static func leave(_ complaint: String? = nil) -> Never {
        if let complaint { print(complaint) }
        fflush(nil)
        TemporaryFolder.removeAll()
        _exit(complaint == nil ? 0 : 1)
    }

    // MARK: In the first process

    /// Returns at least one answer. Each has the results under every version.
    static func ask(
        _ site: CallSite, call: Int, steps: [Step], versions: ClosedRange<Int>, expected: [[StepResult]]
    ) throws -> [[[StepResult]]] {
        let order = Order(
            site: site.name, lastCall: site.mayHaveCases ? .max : call, failedSites: CallSite.failedSites, steps: steps,
            versions: versions, expected: try Answer.encode(expected), second: time(nil))
        let (question, answers, output) = (try ScratchFile(), try ScratchFile(), try ScratchFile())
        try ScratchFile.append(try order.encode(), to: question.descriptor)
        let ending = try wait(for: try start(site.arguments, question, answers, output))
        let given = try Answer.decodeAll(try ScratchFile.read(answers.descriptor))
        guard !given.contains(where: { $0.hashSeed == Answer.ownHashSeed }) else {
            throw refusal("has the same hash seed as this one")
        }
        let results = given.map(\.results)
        let isComplete = results.contains(expected) || results.count == call || site.mayHaveCases && ending.isOrderly
        if isComplete, !results.isEmpty { return results }
        let last = String(decoding: try ScratchFile.read(output.descriptor).suffix(1_500), as: UTF8.self)
        throw refusal(
            "\(ending.text) without an answer for the call at \(site.name). It has to get there by running "
                + (CallSite.isSwiftTesting
                    ? "the test of that name and file; a helper function passes its test's `function:` and `file:` on"
                    : "this executable with the same arguments"),
            output: last)
    }

    static func refusal(_ what: String, output: String = "") -> TriremeError {
        TriremeError(
            .unavailable,
            "\(.notForC("checkDeterminism: "))the second process \(what). "
                + "\(.swift("`inSecondProcess: false` leaves", c: "You can leave")) that check out."
                + (output.isEmpty ? "" : " Its output ends with:\n\(output)"))
    }

    private static func start(
        _ arguments: [String], _ question: ScratchFile, _ answers: ScratchFile, _ output: ScratchFile
    )
        throws -> pid_t
    {
        var actions = posix_spawn_file_actions_t()
        posix_spawn_file_actions_init(&actions)
        defer { posix_spawn_file_actions_destroy(&actions) }
        // A descriptor that is duplicated onto itself stays open in the new process.
        for file in [question.descriptor, answers.descriptor] { posix_spawn_file_actions_adddup2(&actions, file, file) }
        posix_spawn_file_actions_addopen(&actions, 0, "/dev/null", O_RDONLY, 0)
        for stream: Int32 in [1, 2] { posix_spawn_file_actions_adddup2(&actions, output.descriptor, stream) }

        var environment = ["\(variable)=\(getpid()) \(question.descriptor) \(answers.descriptor)"]
        var entry = environ
        while let text = entry.pointee.map({ String(cString: $0) }) {
            if !text.hasPrefix("SWIFT_DETERMINISTIC_HASHING="), !text.hasPrefix(variable + "=") {
                environment.append(text)
            }
            entry += 1
        }
        let (argv, envp) = (arguments.map { strdup($0) }, environment.map { strdup($0) })
        defer { for text in argv + envp { free(text) } }
        var process: pid_t = 0
        let code = posix_spawn(&process, "/proc/self/exe", &actions, nil, argv + [nil], envp + [nil])
        guard code == 0 else { throw refusal("cannot be started: \(String(cString: strerror(code)))") }
        return process
    }

    /// - Returns: `isOrderly` where it has run to its end, with or without failed tests.
    private static func wait(for process: pid_t) throws -> (text: String, isOrderly: Bool) {
        let end = ContinuousClock.now + .seconds(timeoutSeconds)
        var status: Int32 = 0
        while true {
            let found = waitpid(process, &status, WNOHANG)
            if found == process { break }
            // Somebody else has taken its status, as the system does where SIGCHLD is ignored.
            if found < 0, errno != EINTR { return ("has ended", true) }
            guard ContinuousClock.now < end else {
                kill(process, SIGKILL)
                waitpid(process, &status, 0)
                return ("was ended after \(timeoutSeconds) s", false)
            }
            usleep(2_000)
        }
        let signal = status & 0x7F
        return signal == 0 ? ("has ended with status \(status >> 8 & 0xFF)", true) : ("has got signal \(signal)", false)
    }
}

extension SecondProcess.Order {
    /// Executes the steps, and tells the first process. It returns only where a later call from the same line may be the one that is meant.
    func answer(_ execute: ([Step], ClosedRange<Int>) throws -> [[StepResult]]) {
        // So a clock that counts whole seconds shows too.
        for _ in 0..<220 where time(nil) <= second { usleep(5_000) }
        // The heap differs also where the system does not randomize addresses.
        let padding = (1...64).map { [UInt8](repeating: 0, count: 16 * $0 + Int.random(in: 0..<1_024)) }
        do {
            let results = try Answer.encode(withExtendedLifetime(padding) { try execute(steps, versions) })
            try ScratchFile.append(try Answer.record(results), to: answers)
            if results == expected || CallSite.count(site) >= lastCall { SecondProcess.leave() }
        } catch {
            SecondProcess.leave("it cannot answer: \(error)")
        }
    }
}

/// A file without a name, which two processes share.
private final class ScratchFile {
    let descriptor: Int32

    init() throws {
        var path = Array(((getenv("TMPDIR").map { String(cString: $0) } ?? "/tmp") + "/trireme-XXXXXX").utf8CString)
        let opened = mkstemp(&path)
        guard opened >= 0 else { throw Self.failure("needs a temporary file") }
        defer { close(opened) }
        unlink(path)
        // Above the standard streams, which the second process gets replaced.
        descriptor = fcntl(opened, F_DUPFD_CLOEXEC, 3)
        guard descriptor >= 0 else { throw Self.failure("needs a descriptor") }
    }
    deinit { close(descriptor) }

    static func append(_ bytes: [UInt8], to descriptor: Int32) throws {
        var rest = bytes[...]
        while !rest.isEmpty {
            let count = rest.withUnsafeBytes { write(descriptor, $0.baseAddress, $0.count) }
            guard count > 0 else { throw failure("needs room in a temporary file") }
            rest = rest.dropFirst(count)
        }
    }
    static func read(_ descriptor: Int32) throws -> [UInt8] {
        var (bytes, piece) = ([UInt8](), [UInt8](repeating: 0, count: 16_384))
        while true {
            let count = pread(descriptor, &piece, piece.count, bytes.count)
            guard count >= 0 else { throw failure("needs to read a temporary file") }
            if count == 0 { return bytes }
            bytes += piece[..<count]
        }
    }
    private static func failure(_ what: String) -> TriremeError {
        SecondProcess.refusal("\(what): \(String(cString: strerror(errno)))")
    }
}
