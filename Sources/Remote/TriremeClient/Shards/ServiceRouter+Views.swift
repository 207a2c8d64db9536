// Views that fold the states of several shards, each of which one site writes (docs/coding/home-shards.md).
import TriremeBasics

/// What a view has found.
public struct ShardView<Value> {
    /// The folded answers.
    public let value: Value
    /// By shard: the position of the state that has answered. Pass them to the next view, at any host.
    public let positions: [Int: CommandPosition]
}
extension ShardView: Sendable where Value: Sendable {}

extension ServiceRouter {
    /// - Parameter advice: what to add to the error of a shard.
    package func view<Value>(
        _ query: Service.Query, of shards: [Int]?, atLeast positions: [Int: CommandPosition], _ least: ReadStrength,
        timeout: Duration, advice: (_ shard: Int) -> String = { _ in "" }, into initial: Value,
        _ fold: (inout Value, _ shard: Int, Service.Answer) -> Void
    ) async throws(TriremeError) -> ShardView<Value> {
        // ◆ A view would count a range twice or not at all while it moves.
        guard !(Service.self is any MovableService.Type) else {
            throw TriremeError(
                .invalidArgument,
                "\(Service.self) is a MovableService, and a view needs shards whose ranges never move: remove that conformance"
            )
        }
        guard least.position == nil else {
            throw TriremeError(
                .invalidArgument, "a view's strength is .local or .linearizable: give its positions in atLeast")
        }
        // ◆ An earlier view may have come from a host that knows more shards.
        let wanted = shards ?? router.map.shards.map(\.id) + positions.keys.filter { !router.atlas.wasRemoved($0) }
        let asked = Set(wanted).sorted()
        let bytes = coder.wires.query.encode(query)
        let replies = await withTaskGroup(of: (Int, Result<ShardLink.Reply, TriremeError>).self) {
            [router] group in
            for shard in asked {
                let strength = least == .local ? positions[shard].map(ReadStrength.atLeast) ?? .local : least
                group.addTask {
                    do throws(TriremeError) {
                        return (
                            shard, .success(try await router.link(to: shard).read(bytes, strength, timeout: timeout))
                        )
                    } catch { return (shard, .failure(error)) }
                }
            }
            return await group.reduce(into: []) { $0.append($1) }.sorted { $0.0 < $1.0 }
        }
        var (value, reached) = (initial, positions)
        for (shard, reply) in replies {
            // ◆ A missing answer is no empty one.
            do throws(TriremeError) {
                let (answer, position) = try await coder.answer(to: bytes) { () throws(TriremeError) in try reply.get()
                }
                fold(&value, shard, answer)
                reached[shard] = position
            } catch {
                let named = error.naming(shard)
                throw TriremeError(named.code, named.sentence + Sentence(advice(shard)), cause: named.cause)
            }
        }
        return ShardView(value: value, positions: reached)
    }
}
