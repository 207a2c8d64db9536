// How often the choices that cost something may still happen.

/// One count for each costly choice, packed into one word of a state.
struct Budget {
    struct Item {
        let choice: Choice
        /// As the command line and messages call it.
        let name: String
        let most: Int
    }
    static let items = [
        Item(choice: .batch, name: "batches", most: 15), Item(choice: .candidacy, name: "candidacies", most: 15),
        Item(choice: .crash, name: "crashes", most: 7), Item(choice: .loss, name: "losses", most: 3),
        Item(choice: .replacement, name: "replacements", most: 3), Item(choice: .snapshot, name: "snapshots", most: 3),
        Item(choice: .freeze, name: "freezes", most: 3), Item(choice: .eviction, name: "evictions", most: 3),
    ]

    private(set) var word: UInt32
    init(word: UInt32 = 0) { self.word = word }

    private static func place(of choice: Choice) -> Int? { items.firstIndex { $0.choice == choice } }
    static func name(of choice: Choice) -> String? { place(of: choice).map { items[$0].name } }

    /// Four bits each. A choice that costs nothing has no count.
    subscript(_ choice: Choice) -> Int {
        get { Int(word >> (4 * Self.place(of: choice)!) & 15) }
        set {
            let shift = 4 * Self.place(of: choice)!
            word = word & ~(15 << shift) | UInt32(newValue) << shift
        }
    }
    /// Restarts of all kinds.
    var restarts: Int { self[.crash] + self[.loss] + self[.freeze] }

    /// False where nothing is left for the choice.
    mutating func pay(_ choice: Choice) -> Bool {
        guard Self.place(of: choice) != nil else { return true }
        guard self[choice] > 0 else { return false }
        self[choice] -= 1
        return true
    }
}
