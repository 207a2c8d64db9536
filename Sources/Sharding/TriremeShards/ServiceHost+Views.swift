// Views that fold the states of several shards, each of which one site writes (docs/coding/sites.md).

/// What ``ServiceHost/view(_:of:atLeast:timeout:into:_:)`` has found.
public struct ShardView<Value> {
    /// The folded answers.
    public let value: Value
    /// By shard: the position of the state that has answered. Pass them to the next view, at any host.
    public let positions: [Int: CommandPosition]
}
extension ShardView: Sendable where Value: Sendable {}

extension ServiceHost {
    /// Asks several shards the same query, and folds their answers. A shard with a replica on this host answers without the network.
    ///
    /// The answers may be stale, and belong to no common moment. So the fold should converge, as that of a CRDT does.
    ///
    /// - Parameters:
    ///   - shards: `nil` for all.
    ///   - positions: those of an earlier view or of own commands. The view then shows at least as much.
    ///   - fold: gets each shard's answer once, in the order of the shards' numbers.
    /// - Throws: the error of a shard that does not answer; `invalidArgument` for a `MovableService`.
    public func view<Value>(
        _ query: Service.Query, of shards: [Int]? = nil, atLeast positions: [Int: CommandPosition] = [:],
        timeout: Duration = .seconds(10), into initial: Value,
        _ fold: (inout Value, _ shard: Int, Service.Answer) -> Void
    ) async throws(TriremeError) -> ShardView<Value> {
        // ◆ A view would count a range twice or not at all while it moves.
        guard !(Service.self is any MovableService.Type) else {
            throw TriremeError(
                .invalidArgument,
                "\(Service.self) is a MovableService, and a view needs shards whose ranges never move: remove that conformance"
            )
        }
        // ◆ An earlier view may have come from a host that knows more shards.
        let wanted = shards ?? raw.map.shards.map(\.id) + positions.keys.filter { !raw.router.atlas.wasRemoved($0) }
        let asked = Set(wanted).sorted()
        let bytes = coder.wires.query.encode(query)
        let replies = await withTaskGroup(of: (Int, Result<ShardLink.Reply, TriremeError>).self) {
            [router = raw.router] group in
            for shard in asked {
                let strength = positions[shard].map(ReadStrength.atLeast) ?? .local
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
                guard raw.replicas[shard] == nil, raw.map[shard] != nil else { throw named }
                throw TriremeError(named.code, "\(named.message); this host runs no learner of it", cause: named.cause)
            }
        }
        return ShardView(value: value, positions: reached)
    }
}
