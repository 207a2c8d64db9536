// Tells a state machine's sorted tables, and the decoder of its commands, which rules its replica's cluster version has for text keys.
import Glibc
import Synchronization

/// A table is a plain value that knows no replica, so it finds the rule through its thread. Without one it compares normal spellings.
package final class TextKeyRule: @unchecked Sendable {
    private static let doublesToldMaximum: Int = 100
    private static let slot: pthread_key_t = {
        var key = pthread_key_t()
        let status = pthread_key_create(&key, nil)
        precondition(status == 0, "the process has no key left for data of a thread")
        return key
    }()

    static var current: TextKeyRule? {
        pthread_getspecific(slot).map { Unmanaged.fromOpaque($0).takeUnretainedValue() }
    }

    /// Whether keys are compared as they are spelled, as in slots below cluster version 17. Set it while nothing executes.
    package var isFormer: Bool {
        get { former.load(ordering: .relaxed) }
        set { former.store(newValue, ordering: .relaxed) }
    }
    /// Whether commands have to keep each ``KeyLimit``, as from cluster version 20 on. Set it while nothing executes.
    package var limitsKeys: Bool {
        get { limits.load(ordering: .relaxed) }
        set { limits.store(newValue, ordering: .relaxed) }
    }
    private let limits: Atomic<Bool> = Atomic(false)
    private let former: Atomic<Bool> = Atomic(true)
    private let warn: (String) -> Void
    private let told: Mutex<Set<String>> = Mutex([])

    /// - Parameter warn: any thread may call it.
    package init(warn: @escaping (String) -> Void) { self.warn = warn }

    @inline(__always) package func during<Result, Failure>(_ body: () throws(Failure) -> Result) throws(Failure)
        -> Result
    {
        let outer = Self.install(Unmanaged.passUnretained(self).toOpaque())
        defer { _ = Self.install(outer) }
        return try body()
    }

    private static func install(_ rule: UnsafeRawPointer?) -> UnsafeRawPointer? {
        defer { pthread_setspecific(slot, rule) }
        return UnsafeRawPointer(pthread_getspecific(slot))
    }

    func tell(double first: (key: Any, value: Any), _ second: (key: Any, value: Any)) {
        func shown(_ value: Any) -> String {
            String(reflecting: value).unicodeScalars.prefix(200).map {
                (32..<127).contains($0.value) ? "\($0)" : $0.escaped(asASCII: true)
            }.joined()
        }
        let (key, other) = (shown(first.key), shown(second.key))
        guard told.withLock({ $0.count < Self.doublesToldMaximum && $0.insert(key + other).inserted }) else { return }
        warn(
            "state: a LargeSortedDictionary has two entries for one key, \(key): \(shown(first.value)) and \(other): \(shown(second.value)); "
                + "both are kept, and the key finds the second: call mergeDoubles in a command or a migration")
    }
}
