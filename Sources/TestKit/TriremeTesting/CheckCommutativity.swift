// The check without a cluster, for a service whose commands are declared to commute.
import Trireme

/// A command that is declared to commute does not, or keyed commands and shares touch each other. The description names the commands.
public struct CommutativityFailure: Error, CustomStringConvertible {
    /// What differs, and how to fix it.
    public let description: String
}

/// Executes each pair of commuting commands in both orders, and in separate shares, and demands the same views. It also demands that the
/// keyed commands and queries do not touch the share.
///
/// ```swift
/// try checkCommutativity(Tally.init, commands: [.count(1), .count(2), .rename("a")], queries: [.count, .name], into: 0) { sum, _, share in sum += share }
/// ```
///
/// - Parameters:
///   - commands: up to 64, with two commuting ones at least. A pair is tried after the commuting commands before its first one.
///   - queries: one of them at least has to read the share.
///   - fold: the one that your views use.
/// - Throws: a ``CommutativityFailure`` for the first difference.
public func checkCommutativity<Service: CommutingService, Value: Equatable>(
    _ make: @escaping () -> Service, commands: [Service.Command], queries: [Service.Query], into initial: Value,
    _ fold: (inout Value, _ shard: Int, Service.Answer) -> Void
) throws {
    let (blueprint, wires) = (try Blueprint(service: make), try ServiceCoder<Service>().wires)
    let (all, views) = (Array(commands.indices), queries.filter(Service.readsShare))
    let (commuting, keyed) = (
        all.filter { Service.commutes(commands[$0]) }, all.filter { !Service.commutes(commands[$0]) }
    )
    guard commands.count <= 64, commuting.count >= 2, !views.isEmpty else {
        throw TriremeError(
            .invalidArgument,
            "of \(commands.count) commands \(commuting.count) commute, and \(views.count) queries read the share; give up to 64 commands with 2 such ones, and 1 such query"
        )
    }
    /// Each place has a slot of its own, so leaving a command out moves no other one.
    func execute(_ places: [Int?]) throws -> (service: Service, replies: [Int: [UInt8]?]) {
        var (execution, replies) = (
            try Execution(blueprint, version: blueprint.make()[0].newestVersion), [Int: [UInt8]?]()
        )
        for place in places {
            _ = execution.execute([.wait(.zero)])
            guard let place else { continue }
            replies[place] = execution.execute([.command(wires.command.encode(commands[place]))])[0].reply
        }
        return (Partitions<ServiceMachine<Service>>(execution.state)[0].service, replies)
    }
    func view(_ first: [Int?], _ second: [Int?] = []) throws -> [Value] {
        let shares = try [execute(first).service, execute(second).service]
        return views.map { query in
            shares.enumerated().reduce(into: initial) { fold(&$0, $1.offset, $1.element.answer(query)) }
        }
    }
    for (count, a) in commuting.enumerated() {
        let before: [Int?] = Array(commuting[..<count])
        for b in commuting[count...] {
            let expected = try view(before + [a, b])
            for (way, found) in try [
                ("in the other order", view(before + [b, a])), ("in separate shares", view(before + [a], [b])),
            ]
            where found != expected {
                throw CommutativityFailure(
                    description:
                        "commands \(a) and \(b), \(commands[a]) and \(commands[b]), are declared to commute, but the views are "
                        + "\(expected), and \(way) \(found): let commutes return false for one of them, or change the fold"
                )
            }
        }
    }
    for order in [all, keyed + commuting, commuting + keyed] {
        let (together, alone) = try (execute(order), execute(order.map { keyed.contains($0) ? $0 : nil }))
        let reader =
            keyed.first { together.replies[$0] != alone.replies[$0] }.map {
                "the reply to command \($0), \(commands[$0]),"
            }
            ?? queries.first {
                !Service.readsShare($0)
                    && wires.answer.encode(together.service.answer($0)) != wires.answer.encode(alone.service.answer($0))
            }.map { "the answer to the query \($0)" }
        if let reader {
            throw CommutativityFailure(
                description:
                    "\(reader) depends on commuting commands, of which a shard has only some: read the share only in queries for which readsShare is true"
            )
        }
        guard try view(order) == view(order.map { keyed.contains($0) ? nil : $0 }) else {
            throw CommutativityFailure(
                description:
                    "the keyed commands change the views, and each reaches only one share: keep the share apart from the keyed state"
            )
        }
    }
}
