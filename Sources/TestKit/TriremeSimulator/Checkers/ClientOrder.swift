// One client's reads, held against its own commands and its earlier reads: the promises of `Client.submitRead`.

package struct ClientOrder {
    private struct Read {
        var id: Int
        /// How many commands the client had submitted, and whether some of these were outstanding.
        var submitted: Int
        var followsCommands: Bool
    }
    private let referee: Referee
    /// The commands that the port has taken. `nil`: it was refused, or its outcome is unknown, which promises nothing.
    private var commands: [Int?] = []
    private var reads: ArraySlice<Read> = []
    private var seenCommands = 0

    package init(referee: Referee) { self.referee = referee }
    var outstandingReads: Int { reads.count }

    package mutating func submitted(command id: Int) { commands.append(id) }
    package mutating func failed(command id: Int) {
        if let index = commands.lastIndex(of: id) { commands[index] = nil }
    }
    package mutating func submitted(read id: Int, followsCommands: Bool) {
        reads.append(Read(id: id, submitted: commands.count, followsCommands: followsCommands))
    }

    /// A read has its outcome.
    ///
    /// - Parameters:
    ///   - seen: how many commands of the order it saw; `nil` if it was refused.
    ///   - number: a command's place among all executed commands, if it is executed.
    package mutating func finished(read id: Int, seen: Int?, number: (Int) -> Int?) {
        guard let read = reads.popFirst(), read.id == id else {
            return referee.report("read \(id) has its outcome out of its client's order")
        }
        guard let seen else { return }
        referee.demand(
            seen >= seenCommands, "read \(id) goes back: it sees \(seen) commands, after its client saw \(seenCommands)"
        )
        seenCommands = seen
        // A client's commands are executed in their order, so the nearest ones stand for all.
        if case let earlier?? = commands[..<read.submitted].last(where: { $0 != nil }) {
            referee.demand(
                number(earlier) ?? .max < seen, "read \(id) does not see its client's earlier command \(earlier)")
        }
        if !read.followsCommands, case let later?? = commands[read.submitted...].first(where: { $0 != nil }) {
            referee.demand(number(later) ?? .max >= seen, "read \(id) sees its client's later command \(later)")
        }
    }
}
