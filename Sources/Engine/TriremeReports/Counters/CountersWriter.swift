// Puts a replica's counters on its page. The reactor's thread, about a hundred times a second.
import TriremeCore
import TriremeRuntime

/// Fills the counters page: first ``CounterRow/all``, then the report.
final class CountersWriter: CountersSink {
    private let page: CountersPage
    /// How many members the page shows. It has names for all that there can be.
    private var members: Int

    init(path: String, members: Int, notes: [String]) throws(CountersPageError) {
        self.members = members
        let names = CounterRow.all.map(\.name) + ReplicaReport.names(members: Limits.members)
        page = try CountersPage(path: path, names: names, shown: Self.count(members: members), notes: notes)
    }

    private static func count(members: Int) -> Int {
        CounterRow.all.count + ReplicaReport.names(members: members).count
    }

    func publish(starting report: ReplicaReport) { put(report) }

    func publish(_ sample: CounterSample, _ report: ReplicaReport) {
        // In place: a loop over the array itself counts references to each row's texts.
        CounterRow.all.withUnsafeBufferPointer { rows in
            for row in rows.indices { page.set(row, rows[row].value(sample)) }
        }
        put(report)
    }

    private func put(_ report: ReplicaReport) {
        if report.members.count != members {
            members = report.members.count
            page.count = Self.count(members: members)
        }
        var index = CounterRow.all.count
        report.forEachValue {
            page.set(index, $0)
            index += 1
        }
        precondition(index == page.count, "counters and their names differ in number")
    }
}
