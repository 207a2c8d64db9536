// What a task gets for many commands that it has submitted together.
import TriremeConfiguration

/// One result for each command, in the order of the commands. An error means what it means for a single command.
///
/// ```swift
/// for (booking, outcome) in zip(bookings, await replica.submit(contentsOf: bookings)) {
///     if case .failure(let error) = outcome { print(booking, error) }
/// }
/// ```
public struct Outcomes<Reply>: RandomAccessCollection {
    @usableFromInline let results: [Result<Reply, TriremeError>]
    /// The latest position of the commands that have a reply. A read at it sees all of them.
    public let position: CommandPosition?

    @inlinable init(_ results: [Result<Reply, TriremeError>], position: CommandPosition?) {
        (self.results, self.position) = (results, position)
    }

    /// Always 0.
    @inlinable public var startIndex: Int { 0 }
    /// The number of commands.
    @inlinable public var endIndex: Int { results.count }
    /// The result of the command with this index.
    @inlinable public subscript(index: Int) -> Result<Reply, TriremeError> { results[index] }

    /// All replies. It throws the first error, and later commands may have been executed all the same.
    @inlinable public func get() throws(TriremeError) -> [Reply] {
        try results.map { (result) throws(TriremeError) in try result.get() }
    }
}

extension Outcomes: Sendable where Reply: Sendable {}

/// The same before the replies are decoded.
@usableFromInline package struct GroupOutcomes: Sendable {
    @usableFromInline typealias Failure = (index: Int, error: TriremeError)

    /// Of the commands that have no failure, in pieces as they came.
    @usableFromInline var replies: [ByteList] = []
    /// By rising index.
    @usableFromInline var failures: [Failure] = []
    @usableFromInline var position: CommandPosition?

    /// - Parameter decode: gets a command's index, and where its reply is.
    @inlinable @inline(__always)
    package func decoded<Reply>(_ decode: (Int, borrowing [UInt8], Range<Int>) -> Result<Reply, TriremeError>)
        -> Outcomes<Reply>
    {
        let count = replies.reduce(failures.count) { $0 + $1.count }
        let results = [Result<Reply, TriremeError>](unsafeUninitializedCapacity: count) { results, index in
            var failed = 0
            for (index, error) in failures { results.initializeElement(at: index, to: .failure(error)) }
            for list in replies {
                let bytes = list.bytes
                for place in 0..<list.count {
                    while failed < failures.count, failures[failed].index == index {
                        (failed, index) = (failed + 1, index + 1)
                    }
                    results.initializeElement(at: index, to: decode(index, bytes, list.range(of: place)))
                    index += 1
                }
            }
            index = count
        }
        return Outcomes(results, position: position)
    }

    package var raw: Outcomes<ArraySlice<UInt8>> { decoded { .success($1[$2]) } }
}
