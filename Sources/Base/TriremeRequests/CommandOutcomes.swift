// What a task gets for many commands that it has submitted together.
import TriremeConfiguration

/// One result for each command, in the order of the commands. An error means what it means for a single command.
///
/// ```swift
/// for (booking, outcome) in zip(bookings, await replica.submit(contentsOf: bookings)) {
///     if case .failure(let error) = outcome { print(booking, error) }
/// }
/// ```
public struct CommandOutcomes<Reply>: RandomAccessCollection {
    /// Of the commands that have no failure.
    @usableFromInline let replies: [Reply]
    /// By rising index.
    @usableFromInline let failures: [GroupOutcomes.Failure]
    /// The latest position of the commands that have a reply. A read at it sees all of them.
    public let position: CommandPosition?

    @inlinable init(_ replies: [Reply], _ failures: [GroupOutcomes.Failure], position: CommandPosition?) {
        (self.replies, self.failures, self.position) = (replies, failures, position)
    }

    /// Always 0.
    @inlinable public var startIndex: Int { 0 }
    /// The number of commands.
    @inlinable public var endIndex: Int { replies.count + failures.count }
    /// The result of the command with this index.
    @inlinable public subscript(index: Int) -> Result<Reply, TriremeError> {
        var (earlier, later) = (0, failures.count)
        while case let middle = (earlier + later) / 2, earlier < later {
            if failures[middle].index == index { return .failure(failures[middle].error) }
            if failures[middle].index < index { earlier = middle + 1 } else { later = middle }
        }
        return .success(replies[index - earlier])
    }

    /// All replies. It throws the first error, and later commands may have been executed all the same.
    @inlinable public func get() throws(TriremeError) -> [Reply] {
        if let first = failures.first { throw first.error }
        return replies
    }
}

extension CommandOutcomes: Sendable where Reply: Sendable {}

/// The same before the replies are decoded.
@usableFromInline package struct GroupOutcomes: Sendable {
    @usableFromInline package typealias Failure = (index: Int, error: TriremeError)

    /// Of the commands that have no failure, in pieces as they came.
    @usableFromInline var replies: [ByteList] = []
    /// By rising index.
    @usableFromInline package var failures: [Failure] = []
    @usableFromInline var position: CommandPosition?

    /// - Parameter decode: gets a command's index, and where its reply is.
    @inlinable @inline(__always)
    package func decoded<Reply>(_ decode: (Int, [UInt8], Range<Int>) throws(TriremeError) -> Reply) -> CommandOutcomes<
        Reply
    > {
        var (values, all): ([Reply], [Failure]) = ([], [])
        values.reserveCapacity(replies.reduce(0) { $0 + $1.count })
        var (index, next) = (0, 0)
        for list in replies {
            let bytes = list.bytes
            for place in 0..<list.count {
                while next < failures.count, failures[next].index == index {
                    all.append(failures[next])
                    (next, index) = (next + 1, index + 1)
                }
                do { values.append(try decode(index, bytes, list.range(of: place))) } catch {
                    all.append((index, error))
                }
                index += 1
            }
        }
        return CommandOutcomes(values, all + failures[next...], position: position)
    }

    package var raw: CommandOutcomes<ArraySlice<UInt8>> { decoded { $1[$2] } }
}
