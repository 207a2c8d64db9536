// How long a command's reply can be, known before it is submitted. The front end's thread.

/// It errs on the high side, unless another client makes a value longer meanwhile. As a struct, each use would retain its arrays.
package final class KeyValueForecast {
    package struct Estimate {
        package var replyBytes: Int = 0
        /// By how much the command may make a value longer.
        package var growth: Int = 0
        package var removesAll: Bool = false

        package init(growth: Int = 0) { self.growth = growth }
    }

    private let figures: [KeyValueFigures]
    private let sizes: [KeyValueSizes]
    private let limits: KeyValueLimits = KeyValueLimits()

    /// - Parameter figures: of each partition.
    package init(_ figures: [KeyValueFigures]) { (self.figures, sizes) = (figures, figures.map(\.sizes)) }

    /// `nil` for the usual command, which is short and has a short reply.
    ///
    /// - Parameter growth: that of its client's commands in flight.
    package func estimate(_ bytes: UnsafeRawBufferPointer, growth: Int) -> Estimate? {
        guard let command = KeyValueCommand(bytes) else { return nil }
        var found = Estimate(
            growth: command.operation.isRead || bytes.count <= KeyValueSizes.shortBytes ? 0 : bytes.count)
        if command.operation == .transaction {
            command.visitParts { add($0, growth: growth + found.growth, to: &found) }
            found.replyBytes = min(found.replyBytes, 2 * limits.replyBytes)
        } else {
            add(command, growth: growth, to: &found)
        }
        return max(found.replyBytes, found.growth) > KeyValueSizes.shortBytes || found.removesAll ? found : nil
    }

    @inline(__always)
    private func add(_ command: KeyValueCommand, growth: Int, to found: inout Estimate) {
        switch command.operation {
        case .overwrite: found.growth += Self.clamp(command.amount, limits.largeValueBytes)
        case .rename: found.growth += bound(command.first, isWhole: true)
        case .removeAll: found.removesAll = true
        default: found.replyBytes += min(replyBytes(command, growth: min(growth, limits.replyBytes)), limits.replyBytes)
        }
    }

    @inline(__always)
    private func replyBytes(_ command: KeyValueCommand, growth: Int) -> Int {
        var value: Int { bound(command.first) + growth }
        switch command.operation {
        case .get, .take, .getUntil: return value
        case .set, .setUntil, .setIfEqual: return command.flags.contains(.returnOld) ? value : 0
        case .getFields: return (command.count - 1) * value
        case .range:
            let (first, last) = (command.amount, KeyValueCommand.number(command.second, at: 8))
            return (first < 0) == (last < 0) ? Self.clamp(last - first, value) : value
        case .getMany:
            var total = 0
            command.visitKeys { total += bound($0) + growth }
            return total
        case .allFields:
            let whole = bound(command.first, isWhole: true) + growth
            return KeyValueListing(command).page.map { min(whole, Self.clamp($0.count, 1 << 20) * value) } ?? whole
        case .keys: return usedBytes + growth
        case .scan where command.flags.contains(.ofRange):
            return min(
                usedBytes + growth, Self.clamp(KeyValueCommand.number(command.first, at: 8), 1 << 20) * limits.keyBytes)
        case .scan: return min(usedBytes + growth, 1 << 20)
        case .anyKey: return min(usedBytes + growth, limits.keyBytes)
        default: return 0
        }
    }

    private var usedBytes: Int { figures.reduce(0) { $0 + $1.usedBytes } }
    private static func clamp(_ number: Int64, _ most: Int) -> Int { max(0, min(Int(number), most)) }

    /// Of a string or of one field; with `isWhole`, of all fields together.
    private func bound(_ key: UnsafeRawBufferPointer, isWhole: Bool = false) -> Int {
        guard !sizes.allSatisfy(\.isEmpty) else { return KeyValueSizes.shortBytes }
        let own = sizes[sizes.count == 1 ? 0 : KeyValueStore.place(of: key, among: sizes.count)]
        let hash = KeyValueTable.nonZero(KeyValueHash.hash(key, seed: KeyValueStore.usualSeed))
        return max(own.bound(hash), isWhole ? own.bound(~hash) : 0)
    }
}
