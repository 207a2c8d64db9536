// What a trireme_test is. The test's thread.
import CTriremeAPI
import Glibc
import Trireme
import TriremeCAPI
import TriremeTesting

final class TestHandle {
    let test: any ForeignTest
    /// The last step's outcome, and all that it points to.
    private var blocks: [UnsafeMutableRawPointer] = []
    private var toldEvents: Int = 0

    init(_ test: any ForeignTest) { self.test = test }
    deinit { for block in blocks { block.deallocate() } }

    static func at(_ pointer: UnsafeRawPointer?) throws(TriremeError) -> TestHandle {
        Unmanaged.fromOpaque(try required(pointer, "test")).takeUnretainedValue()
    }

    func take(_ raw: trireme_step) throws -> UnsafePointer<trireme_outcome> {
        let reply = try test.take(ForeignStep(raw))
        for block in exchange(&blocks, with: []) { block.deallocate() }
        let events = test.events[toldEvents...].map { trireme_bytes(data: keep($0), length: $0.count) }
        toldEvents += events.count
        return keep([
            trireme_outcome(
                reply: trireme_bytes(data: keep(reply), length: reply.count), events: keep(events),
                event_count: events.count, time_us: test.now)
        ])
    }

    private func keep<Element: BitwiseCopyable>(_ elements: [Element]) -> UnsafePointer<Element> {
        let block = UnsafeMutablePointer<Element>.allocate(capacity: max(1, elements.count))
        block.initialize(from: elements, count: elements.count)
        blocks.append(block)
        return UnsafePointer(block)
    }
}

extension ForeignStep {
    fileprivate init(_ raw: trireme_step) throws(TriremeError) {
        try check(reserved: raw.reserved, of: "the step")
        let data = Array(try bytes(raw.data.data, raw.data.length, of: "the step"))
        let member: SimulatedMember =
            switch Int(raw.member) {
            case TRIREME_THE_SEQUENCER: .sequencer
            case TRIREME_A_FOLLOWER: .follower
            case TRIREME_ANY_MEMBER: .any
            case let id: .member(id)
            }
        self = try choice(
            raw.kind, "kind",
            among: [
                .command(data, session: raw.session, waits: true), .command(data, session: raw.session, waits: false),
                .query(data), .wait(.microseconds(raw.wait_us)), .endSession(raw.session), .snapshot, .kill(member),
                .isolate(member), .restart(member), .heal, .settle,
            ])
    }
}

extension ForeignMachine {
    init(_ options: trireme_test_options) throws(TriremeError) {
        // Each library has its own Swift runtime, so a callback must not give this one's effects to the other.
        if let first = dlsym(nil, "trireme_version"),
            unsafeBitCast(first, to: (@convention(c) () -> UnsafePointer<CChar>).self)() != version()
        {
            throw .argument(
                "this program links libtrireme before libtrireme-testing, which has all its calls: link only libtrireme-testing"
            )
        }
        let (machine, count) = (try TestedMachine(options.machine, user: options.user), max(1, Int(options.partitions)))
        self.init(
            partitions: count, make: { try machine.make(partitions: count) }, routing: machine.routing,
            invariant: { options.invariant?(options.user, TestedMachine.state(of: $0)) != 0 })
    }
}
