// Gives a loop another thread when a task keeps its own for too long.
import Dispatch
import Synchronization
import TriremeRequests

/// Says where a loop's thread is. Whoever takes that thread out of a task, by one compare-and-swap, owns the loop.
final class LoopPresence: @unchecked Sendable {
    /// The word counts the tasks above these bits.
    private enum Bit {
        static var isInTask: UInt64 { 1 }
        static var runsTasks: UInt64 { 2 }
        static var all: UInt64 { 3 }
    }
    /// How often the watch has to look. It lowers that by one step at each look that finds no reason for it.
    private enum Need: UInt8 {
        case never
        /// Only the loop's own timers would wait.
        case seldom
        case often
        case oftenAgain
    }

    var startSuccessor: @Sendable () -> Bool = { false }
    private let word: Atomic<UInt64> = Atomic(0)
    private let need: Atomic<UInt8> = Atomic(Need.never.rawValue)
    private let strayCount: Atomic<Int> = Atomic(0)
    // The watch's own.
    private var seen: (word: UInt64, at: UInt64) = (0, 0)
    private var lacksThread: Bool = false

    var canBeReplaced: Bool { TaskWatch.shared != nil }
    /// Former threads of the loop that are still in their tasks.
    var strays: Int { strayCount.load(ordering: .relaxed) }

    // MARK: The loop's thread

    /// Either `isAwaited` sees work that another thread leaves, or that thread's ``noteWork()`` sees this.
    func beginTasks(isAwaited: () -> Bool) {
        word.store(word.load(ordering: .relaxed) + Bit.all + 1 | Bit.runsTasks, ordering: .sequentiallyConsistent)
        raise(to: isAwaited() ? .oftenAgain : .seldom)
    }

    /// Returns whether the calling thread still has the loop.
    @inline(__always) func during(_ task: () -> Void) -> Bool {
        let between: UInt64 = word.load(ordering: .relaxed) + Bit.all + 1
        word.store(between | Bit.isInTask, ordering: .releasing)
        task()
        if word.compareExchange(expected: between | Bit.isInTask, desired: between, ordering: .relaxed).exchanged {
            return true
        }
        strayCount.subtract(1, ordering: .relaxed)
        return false
    }

    func endTasks() { word.store(word.load(ordering: .relaxed) & ~Bit.all, ordering: .relaxed) }

    // MARK: Any thread

    func noteWork() {
        atomicMemoryFence(ordering: .sequentiallyConsistent)
        if word.load(ordering: .relaxed) & Bit.runsTasks != 0 { raise(to: .oftenAgain) }
    }

    private func raise(to wanted: Need) {
        guard need.load(ordering: .sequentiallyConsistent) < wanted.rawValue else { return }
        let before: UInt8 = need.max(wanted.rawValue, ordering: .sequentiallyConsistent).oldValue
        if before == Need.never.rawValue {
            TaskWatch.shared?.add(self)
        } else if before == Need.seldom.rawValue, wanted != .seldom {
            TaskWatch.shared?.hurry()
        }
    }

    // MARK: The watch

    /// Returns how long the next look may wait; `nil` where the watch drops this until it is added again.
    fileprivate func look(now: UInt64) -> UInt64? {
        let found: UInt64 = word.load(ordering: .sequentiallyConsistent)
        if found != seen.word { seen = (found, now) }
        if found & Bit.isInTask != 0, now - seen.at >= TaskWatch.oftenNanoseconds,
            word.compareExchange(expected: found, desired: found & ~Bit.all, ordering: .acquiring).exchanged
        {
            strayCount.add(1, ordering: .relaxed)
            lacksThread = true
        }
        // At the limit of threads, the loop waits until one can start.
        if lacksThread { lacksThread = !startSuccessor() }
        let runsTasks: Bool = found & Bit.runsTasks != 0
        if lacksThread || lower(.oftenAgain, to: .often) { return TaskWatch.oftenNanoseconds }
        if !runsTasks { _ = lower(.often, to: .seldom) }
        guard runsTasks || now - seen.at < TaskWatch.seldomNanoseconds || !lower(.seldom, to: .never) else {
            // The loop's thread may have seen the former need.
            if word.load(ordering: .sequentiallyConsistent) != found { raise(to: .oftenAgain) }
            return nil
        }
        return need.load(ordering: .relaxed) > Need.seldom.rawValue
            ? TaskWatch.oftenNanoseconds : TaskWatch.seldomNanoseconds
    }

    private func lower(_ from: Need, to: Need) -> Bool {
        need.compareExchange(expected: from.rawValue, desired: to.rawValue, ordering: .sequentiallyConsistent).exchanged
    }
}

/// One thread for the whole process. It sleeps for good while no loop runs tasks.
private final class TaskWatch: Sendable {
    /// A blocked task holds up others for twice this time at most.
    static var oftenNanoseconds: UInt64 { 1_000_000 }
    static var seldomNanoseconds: UInt64 { 50_000_000 }
    /// `nil` where its thread could not start. The first caller is a loop's thread, so the watch inherits blocked signals, and is not pinned.
    static let shared: TaskWatch? = {
        let watch: TaskWatch = TaskWatch()
        return (try? detachThread(named: "trireme-watch") { watch.run() }).map { watch }
    }()

    private let added: Mutex<[LoopPresence]> = Mutex([])
    private let bell: DispatchSemaphore = DispatchSemaphore(value: 0)

    func add(_ loop: LoopPresence) {
        added.withLock { $0.append(loop) }
        hurry()
    }
    func hurry() { bell.signal() }

    private func run() {
        var loops: [LoopPresence] = []
        while true {
            loops += added.withLock { exchange(&$0, with: []) }
            let now: UInt64 = monotonicNanoseconds()
            var pause: UInt64?
            loops.removeAll { loop in
                guard let wanted = loop.look(now: now) else { return true }
                pause = min(wanted, pause ?? wanted)
                return false
            }
            _ = bell.wait(timeout: pause.map { .now() + .nanoseconds(Int($0)) } ?? .distantFuture)
        }
    }
}
