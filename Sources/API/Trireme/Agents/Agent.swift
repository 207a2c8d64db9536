// Starts and ends code that runs on a replica's own thread. Any thread.
import CTrireme
import Glibc
import TriremeRuntime

/// Code that the replica's reactor calls in each of its turns. It runs until it is stopped or its replica ends, whether or not this handle is kept.
public final class Agent: Sendable {
    private let seat: AgentSeat
    private let agents: Agents
    private let reactor: Reactor
    private let ending: ReplicaEnding
    private let process: pid_t = getpid()

    /// - Parameter work: owns the client of `port`. Without a port, it is a guest (`AgentSeat`).
    package init(
        at host: ReplicaHost, port: ClientPort?, watching descriptor: Int32?,
        _ work: @escaping (inout AgentTurn) -> Void
    ) throws(TriremeError) {
        let watched: Int32 = try descriptor.map(Self.duplicate) ?? -1
        seat =
            port.map { AgentSeat(port: $0, descriptor: watched, work: work) }
            ?? AgentSeat(guestOf: host.reactor.waker, descriptor: watched, work: work)
        (agents, reactor, ending) = (host.clients.agents, host.reactor, host.ending)
        switch agents.add(seat) {
        case .tooMany:
            throw TriremeError(
                .overloaded,
                "a replica runs at most \(Agents.maximum) agents; let one of them watch an epoll descriptor for many sockets"
            )
        case .ended: throw .ended
        case nil: break
        }
    }

    /// The reactor watches a duplicate, so the caller's number may be closed and reused at any time.
    private static func duplicate(_ descriptor: Int32) throws(TriremeError) -> Int32 {
        var status = stat()
        let isOpen = fstat(descriptor, &status) == 0
        let isFile = [S_IFREG, S_IFDIR, S_IFBLK].contains(status.st_mode & S_IFMT)
        guard isOpen, !isFile else {
            throw TriremeError(
                .invalidArgument,
                "descriptor \(descriptor) is \(isOpen ? "a file, which is always readable" : "not open"); give the agent a socket, a pipe, an eventfd or an epoll descriptor"
            )
        }
        let copy = fcntl(descriptor, F_DUPFD_CLOEXEC, 0)
        guard copy >= 0 else {
            throw TriremeError(
                .unsupportedMachine,
                "descriptor \(descriptor) cannot be duplicated (errno \(errno)); raise the limit of open files (ulimit -n)"
            )
        }
        return copy
    }

    /// Whether its last call has returned.
    public var hasEnded: Bool { seat.hasEnded.load(ordering: .acquiring) }

    /// Asks for a call soon, for example after this thread has put work into a queue that the agent reads.
    public func wake() { agents.wake(for: seat) }

    /// Ends the agent, and waits for its last call. On the reactor's own thread it does not wait, nor for a replica that its stop has left behind.
    public func stop() { stop { !ending.isAbandoned } }

    package func stop(waitingWhile waits: () -> Bool) {
        // A child of fork has no reactor.
        guard getpid() == process else { return }
        seat.isStopped.store(true, ordering: .releasing)
        wake()
        while !hasEnded, !reactor.isCurrent, waits() { usleep(100) }
    }
}

/// Lets an escaping closure change a value that cannot be copied.
final class AgentBox<Value: ~Copyable> {
    @exclusivity(unchecked) var value: Value
    init(_ value: consuming Value) { self.value = value }
}

extension ReplicaHost {
    /// It does not keep the replica running, since the reactor holds it.
    package func agentClient(outstanding: Int, durability: ReplyDurability) throws(TriremeError) -> Client {
        var client = try client(outstanding: outstanding, durability: durability)
        client.base.moveToReactor()
        return client
    }

    @discardableResult package func startAgent(
        watching descriptor: Int32? = nil, outstanding: Int, durability: ReplyDurability = .quorum,
        _ work: @escaping (inout AgentClient) -> Void
    ) throws(TriremeError) -> Agent {
        let box = AgentBox(AgentClient(try agentClient(outstanding: outstanding, durability: durability)))
        return try Agent(at: self, port: box.value.base.port, watching: descriptor) { turn in
            box.value.turn = turn
            work(&box.value)
            turn = box.value.turn
        }
    }
}
