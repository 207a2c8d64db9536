// Which mechanisms meet in a random walk. Consecutive seeds go through every combination of them.
import TriremeCore

/// The bounds of one walk, while the mechanisms fill them in.
struct Plan {
    var random: CoreRandom
    var quorums: Quorums
    var budget = Budget()
    var rounds = Bounds.Rounds.classic
    var announced = 0
    var isGathered = false
    var hasReads = false
    var hasChanges: Bool = false
    var hasShortVotes: Bool = false

    /// Lets a choice happen a number of times that is drawn from `range`.
    mutating func allow(_ choice: Choice, _ range: ClosedRange<Int>) { budget[choice] = random.within(range) }

    mutating func drawQuorums(members: Int) {
        // Half of the walks have the usual quorums. No system lets one member decide alone, since that member is never readmitted.
        let phase1 = random.oneIn(2) ? members / 2 + 1 : random.within(members / 2 + 1...members - 1)
        let classic = members - phase1 + 1 + (random.oneIn(8) ? 1 : 0)
        let fast = Quorums.smallestFast(members: members, phase1: phase1)
        guard let drawn = try? Quorums(members: members, phase1: phase1, classic: classic, fast: fast) else {
            preconditionFailure("a walk has quorums that do not meet")
        }
        quorums = drawn
    }
}

/// A part of the protocol that a walk has in one of several forms, or not at all.
package struct Mechanism: Sendable {
    typealias Form = @Sendable (inout Plan) -> Void
    package let name: String
    private let forms: [Form]

    private init(_ name: String, forms: [Form]) {
        self.name = name
        self.forms = forms
    }
    /// One that is either off or on.
    private init(_ name: String, on: @escaping Form) { self.init(name, forms: [{ _ in }, on]) }

    /// A new mechanism joins the search by one line here.
    package static let all = [
        Mechanism("members", forms: [3, 4, 5].map { members in { $0.drawQuorums(members: members) } }),
        Mechanism(
            "kinds of round", forms: Bounds.Rounds.allCases.map { rounds in { $0.rounds = rounds } }),
        Mechanism("announced quorums") { $0.announced = $0.quorums.classic },
        Mechanism("relayed votes") { $0.isGathered = true },
        Mechanism("crashes") { $0.allow(.crash, 3...5) },
        Mechanism("readmission") { $0.allow(.loss, 3...3) },
        Mechanism("frozen processes") { $0.allow(.freeze, 1...2) },
        Mechanism("replacement") { $0.allow(.replacement, 3...3) },
        Mechanism("eviction") { $0.allow(.eviction, 1...1) },
        Mechanism("snapshots") { $0.allow(.snapshot, 3...3) },
        Mechanism("reads") { $0.hasReads = true },
        Mechanism("changes of members, roles and quorums") { $0.hasChanges = true },
        Mechanism("short votes") { $0.hasShortVotes = true },
    ]
    /// So many consecutive seeds have each combination once.
    package static var combinations: Int { all.reduce(1) { $0 * $1.forms.count } }

    /// The bounds of a seed's walk. The seed's digits choose the forms, and the rest is drawn.
    package static func bounds(seed: UInt64) -> Bounds {
        do {
            var plan = Plan(random: CoreRandom(seed: ~seed), quorums: try .standard(members: 3))
            plan.allow(.candidacy, 15...15)
            plan.allow(.batch, 4...6)
            // A prime stride visits every combination too, and a few seeds already differ in all mechanisms.
            var digits = seed % UInt64(combinations) * 1_423
            for mechanism in all {
                let (rest, digit) = digits.quotientAndRemainder(dividingBy: UInt64(mechanism.forms.count))
                mechanism.forms[Int(digit)](&plan)
                digits = rest
            }
            var bounds = try Bounds(
                quorums: plan.quorums, budget: plan.budget, rounds: plan.rounds, announced: plan.announced,
                isGathered: plan.isGathered, isLate: true, hasReads: plan.hasReads, hasChanges: plan.hasChanges)
            bounds.hasShortVotes = plan.hasShortVotes
            return bounds
        } catch {
            preconditionFailure("the bounds of seed \(seed) cannot be explored: \(error)")
        }
    }
}

extension CoreRandom {
    mutating func within(_ range: ClosedRange<Int>) -> Int { range.lowerBound + Int(below(UInt64(range.count))) }
    mutating func oneIn(_ count: Int) -> Bool { below(UInt64(count)) == 0 }
    mutating func pick<T>(_ options: [T]) -> T { options[Int(below(UInt64(options.count)))] }
}
