// What a replica remembers of where the other members may be (PROTOCOL §10, addresses). Pure.
import TriremeRuntime

/// The order records addresses as numbers. The book keeps the names behind them, and which entries of the cluster's file they have outdated.
package struct AddressBook: Equatable {
    private struct Note: Equatable {
        /// What the order said when the rest was noted; 0: nothing.
        var seatAddress: IPAddress = 0
        /// The name that the member has given for itself.
        var hostName: String?
        /// The file's entry that the seat's address took the place of. An entry that differs is the operator's correction.
        var outdatedEntry: String?
    }
    private let entries: [String]
    private var notes: [Note]

    /// - Parameters:
    ///   - entries: the members' addresses in the cluster file, by id; empty for a number that it does not list.
    ///   - text: what ``text`` was. A line that makes no sense is left out.
    package init(entries: [String], text: String = "") {
        self.entries = entries
        notes = entries.map { _ in Note() }
        for line in text.split(whereSeparator: \.isNewline) {
            let words = line.split(separator: " ").map(String.init)
            guard words.count == 4, let member = Int(words[0]), notes.indices.contains(member),
                let address = IPAddress(words[1])
            else { continue }
            notes[member] = Note(
                seatAddress: address, hostName: HostName.isValid(words[2]) ? words[2] : nil,
                outdatedEntry: words[3] == "-" ? nil : words[3])
        }
    }

    package var text: String {
        notes.enumerated().filter { $1 != Note() }.map { member, note in
            "\(member) \(note.seatAddress) \(note.hostName ?? "-") \(note.outdatedEntry ?? "-")\n"
        }.joined()
    }

    /// The order has this address for a member.
    ///
    /// - Parameter outdatesEntry: whether the file's entry is known to lead to where the member was before.
    package mutating func note(seatAddress: IPAddress, of member: Int, outdatesEntry: Bool) {
        guard seatAddress != 0, seatAddress != notes[member].seatAddress else { return }
        notes[member] = Note(
            seatAddress: seatAddress, outdatedEntry: outdatesEntry && !entries[member].isEmpty ? entries[member] : nil)
    }
    package mutating func note(hostName: String, of member: Int) {
        if hostName != notes[member].hostName, HostName.isValid(hostName) { notes[member].hostName = hostName }
    }

    /// Names and addresses at which a silent member is tried.
    package func places(of member: Int) -> [String] {
        let (note, entry) = (notes[member], entries[member])
        let all = [
            entry.isEmpty || entry == note.outdatedEntry ? nil : entry, note.hostName,
            note.seatAddress == 0 ? nil : note.seatAddress.description,
        ]
        return all.reduce(into: []) { places, place in if let place, !places.contains(place) { places.append(place) } }
    }
}
