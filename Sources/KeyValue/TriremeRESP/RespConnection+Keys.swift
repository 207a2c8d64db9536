// Which arguments of a command are keys.
import TriremeKeyValue

extension RespConnection {
    /// The places of the keys among the parser's arguments. A command whose keys cannot be told has none, and is refused when it is performed.
    ///
    /// - Parameter start: the place of the command's name. Its arity has been checked.
    @inline(__always)
    func keyPlaces(of found: RespCommandTable.Found, at start: Int) -> StrideTo<Int> {
        switch found.keys {
        case .none: stride(from: 0, to: 0, by: 1)
        case .one: stride(from: start &+ 1, to: start &+ 2, by: 1)
        case .two: stride(from: start &+ 1, to: start &+ 3, by: 1)
        case .all: stride(from: start &+ 1, to: argumentCount, by: 1)
        case .pairs: stride(from: start &+ 1, to: argumentCount, by: 2)
        case .counted: countedKeyPlaces(at: start)
        case .inner, .innerFirst: innerKeyPlaces(at: start &+ 4)
        }
    }

    private func countedKeyPlaces(at start: Int) -> StrideTo<Int> {
        let (first, count) = (start + 3, Int(parseInteger(argument(start + 2)) ?? 0))
        return stride(from: first, to: (0...argumentCount - first).contains(count) ? first + count : first, by: 1)
    }

    @inline(never)
    private func innerKeyPlaces(at start: Int) -> StrideTo<Int> {
        guard let inner = loop.table.find(argument(start)), inner.verb.isOnKeys, inner.takes(argumentCount - start)
        else { return stride(from: 0, to: 0, by: 1) }
        return keyPlaces(of: inner, at: start)
    }
}
