// Keeps a host's copy of the directory on its disk, and answers for it. Any thread. One queue writes, so a disk that hangs stops no reader.
import Dispatch
import Synchronization

final class DirectoryStore: Sendable {
    static let questions: Wire<DirectoryQuestion> = TransactionCoding.wire()
    static let answers: Wire<DirectoryAnswer> = TransactionCoding.wire()
    /// Askers repeat their questions, which must not pile up before a slow disk.
    private static let waitingMaximum: Int = 32

    private struct State {
        var copy: DirectoryCopy
        var file: Configuration
        var isStored: Bool
        /// The file was copied, and may lack votes. The host casts none until it has those of all other keepers ◆.
        var isCopied: Bool
        var waiting: Int = 0
        var isStopped: Bool = false
        var onChange: @Sendable (Directory) -> Void = { _ in }
    }
    private let stored: DirectoryFile
    private let queue: DispatchQueue = DispatchQueue(label: "trireme-directory")
    private let state: Mutex<State>

    /// Whether the host was a keeper of registers, and has lost their file.
    let hasLostRegisters: Bool

    /// Call it with the data directory locked.
    ///
    /// - Parameter registersOf: the incarnation whose registers the host has found.
    init(in dataDirectory: String, _ file: Configuration, registersOf: UInt64?, isOldCopy: Bool, isCopied: Bool)
        throws(TriremeError)
    {
        stored = DirectoryFile(in: dataDirectory, of: file.clusterID)
        let found = try stored.read()
        var copy = DirectoryCopy(incarnation: .random(in: .min ... .max))
        // ◆ A host that may have lost votes on registers becomes another incarnation.
        let keepers = registersOf == found?.incarnation ? nil : found?.directory?.records.registers
        if let found, keepers == nil, !isOldCopy {
            copy = found
        } else if let known = found?.directory {
            copy.learn(known)
        }
        hasLostRegisters = keepers?.present.contains { $0.number == found?.incarnation } == true
        let isStored: Bool = copy.incarnation == found?.incarnation
        state = Mutex(State(copy: copy, file: file, isStored: isStored, isCopied: isCopied && isStored))
    }

    var isStored: Bool { state.withLock { $0.isStored } }
    var hasStoredRegisters: Bool { state.withLock { $0.isStored && $0.copy.directory?.records.registers != nil } }
    var directory: Directory? { state.withLock { $0.copy.directory } }
    var incarnation: UInt64 { state.withLock { $0.copy.incarnation } }
    /// The cluster file, as the host has last read it.
    var file: Configuration {
        get { state.withLock { $0.file } }
        set { state.withLock { $0.file = newValue } }
    }
    func whenChanged(_ body: @escaping @Sendable (Directory) -> Void) { state.withLock { $0.onChange = body } }

    /// Afterwards the next process may have the file. It leaves a write behind that hangs.
    func stop() {
        state.withLock { ($0.isStopped, $0.onChange) = (true, { _ in }) }
        let done = DispatchSemaphore(value: 0)
        queue.async { done.signal() }
        _ = done.wait(timeout: .now() + .seconds(5))
    }

    func answer(_ bytes: [UInt8], reply: @escaping @Sendable ([UInt8]) -> Void) {
        let hasRoom = state.withLock { state in
            guard state.waiting < Self.waitingMaximum else { return false }
            state.waiting += 1
            return true
        }
        guard hasRoom else { return }
        queue.async { [self] in
            defer { state.withLock { $0.waiting -= 1 } }
            guard let question = try? Self.questions.decode(bytes) else { return }
            let mustWait: Bool = state.withLock { $0.isCopied && $0.copy.wouldBind(question) }
            reply(Self.answers.encode(mustWait ? .unable("its data directory is a copy") : answerNow(question)))
        }
    }

    /// Lets a copied file vote, once it has stored what all other keepers have. Returns whether it may vote.
    func repairCopy(by roll: DirectoryRoll) async -> Bool {
        await withCheckedContinuation { caller in
            queue.async { [self] in
                let isRepaired: Bool = roll.repairs.allSatisfy {
                    switch answerNow($0) {
                    case .accepted, .promise, .outbid: true
                    default: false
                    }
                }
                if isRepaired { state.withLock { $0.isCopied = false } }
                caller.resume(returning: isRepaired)
            }
        }
    }

    /// Returns once this host has that version or a newer one.
    func learn(_ decided: Directory) async {
        await withCheckedContinuation { caller in
            queue.async { [self] in
                _ = answerNow(.learn(decided))
                caller.resume()
            }
        }
    }
    /// Makes this host another incarnation, which has the same version and no vote.
    func renew() async {
        await withCheckedContinuation { caller in
            queue.async { [self] in
                state.withLock { state in
                    var copy = DirectoryCopy(incarnation: .random(in: .min ... .max))
                    state.copy.directory.map { copy.learn($0) }
                    (state.copy, state.isStored) = (copy, false)
                }
                _ = answerNow(.fetch(after: .max))
                caller.resume()
            }
        }
    }
    /// Tries again to store what a full disk has refused.
    func flush() {
        if state.withLock({ !$0.isStored && $0.waiting == 0 }) {
            answer(Self.questions.encode(.fetch(after: .max))) { _ in }
        }
    }

    private func answerNow(_ question: DirectoryQuestion) -> DirectoryAnswer {
        let before = state.withLock { $0 }
        guard !before.isStopped else { return .unable("it is ending") }
        var copy = before.copy
        let answer = copy.answer(question)
        let isStored = before.isStored && copy == before.copy || stored.write(copy)
        // ◆ A vote counts only on the disk. What is decided holds anyway.
        if isStored || copy.version > before.copy.version {
            state.withLock { ($0.copy, $0.isStored) = (copy, isStored) }
        }
        if copy.version > before.copy.version { copy.directory.map(before.onChange) }
        switch (question, answer) {
        case (.survey, .upToDate) where isStored:
            return .survey(incarnation: copy.incarnation, file: Directory(of: before.file))
        case (.survey, .upToDate),
            (_, .promise) where !isStored, (_, .accepted) where !isStored:
            return .unable("\(stored.path) cannot be written")
        default: return answer
        }
    }
}
