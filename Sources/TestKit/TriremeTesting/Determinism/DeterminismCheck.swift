// Executes the same steps in every way, and finds the first step that differs.
import Trireme

struct DeterminismCheck {
    private typealias Difference = (step: Int, text: String)
    /// A Dictionary of few keys has the same order in two instances by chance.
    private static let repetitions = 4

    private let blueprint: Blueprint
    private let steps: [Step]
    private let versions: ClosedRange<Int>

    init(_ blueprint: Blueprint, steps: [Step], versions: ClosedRange<Int>?, users: [UInt64: String] = [:]) throws {
        var blueprint = blueprint
        for (session, name) in users { blueprint.users[session] = try UserMark(checking: name) }
        let newest = try blueprint.make()[0].newestVersion
        guard newest > 0, versions.map({ $0.lowerBound > 0 && $0.upperBound <= newest }) ?? true else {
            throw TriremeError(
                .invalidArgument,
                "versions is \(versions.map { "\($0)" } ?? "nil"), and newestVersion is \(newest); versions from 1 to newestVersion are needed"
            )
        }
        guard !steps.isEmpty else {
            throw TriremeError(.invalidArgument, "there are no commands to check; give at least one")
        }
        self.blueprint = blueprint
        self.steps = steps
        self.versions = versions ?? 1...newest
    }

    func run(at site: CallSite, inSecondProcess: Bool) throws {
        if let order = SecondProcess.order {
            if order.site == site.name { order.answer { try firstResults(of: $0, versions: $1) } }
            // The test has to take the same way as in the first process.
            if order.failedSites.contains(site.name) { _ = try FailureLatch.failingTest(checkHere) }
            return
        }
        let call = site.count()
        do {
            let first = try FailureLatch.failingTest(checkHere)
            if inSecondProcess { try checkElsewhere(first, at: site, call: call) }
        } catch {
            site.noteFailure()
            throw error
        }
    }
    private func firstResults(of steps: [Step], versions: ClosedRange<Int>) throws -> [[StepResult]] {
        try versions.map { try Variations(blueprint: blueprint, steps: steps, version: $0).plain().results }
    }

    /// Returns the results of the first execution under each version.
    private func checkHere() throws -> [[StepResult]] {
        var all: [[StepResult]] = []
        for version in versions {
            let variations = Variations(blueprint: blueprint, steps: steps, version: version)
            // The first instance lives on, so that the others get other addresses.
            let (first, state) = try variations.plain()
            defer { withExtendedLifetime(state) {} }
            try repeatExecution(first, version: version, times: 1)
            for (variation, way) in variations.all {
                let results = try way(steps.count)
                guard let found = difference(first, results) else { continue }
                // Within a batch nobody sees the digest. So that batch is cut short, after each of its commands.
                let start = (results[..<found.step].lastIndex { $0.state != nil } ?? -1) + 1
                var earlier: Difference?
                for step in start..<found.step where earlier == nil { earlier = difference(first, try way(step + 1)) }
                try fail(earlier ?? found, variation, first: first, version: version)
            }
            all.append(first)
        }
        return all
    }

    private func checkElsewhere(_ first: [[StepResult]], at site: CallSite, call: Int) throws {
        let answers = try SecondProcess.ask(site, call: call, steps: steps, versions: versions, expected: first)
        // Several calls may share the line, as the cases of a parameterized test do. The closest one stands for this one.
        var closest: (place: Int, difference: Difference)?
        for answer in answers {
            let found = zip(first, answer).enumerated().compactMap { place, pair in
                difference(pair.0, pair.1).map { (place: place, difference: $0) }
            }
            guard let found = found.first else { return }
            if (found.place, found.difference.step) >= (closest?.place ?? 0, closest?.difference.step ?? 0) {
                closest = found
            }
        }
        guard let (place, difference) = closest else { return }
        try fail(difference, .secondProcess, first: first[place], version: versions.lowerBound + place)
    }

    private func repeatExecution(_ first: [StepResult], version: Int, times: Int) throws {
        let again = try (0..<times).map { _ in
            try Variations(blueprint: blueprint, steps: steps, version: version).plain()
        }
        let found = again.compactMap { difference(first, $0.results) }.min { $0.step < $1.step }
        if let found { throw failure(found, .repetition, version: version) }
    }
    /// A variation gets the blame only where a plain repetition does not differ too.
    private func fail(_ found: Difference, _ variation: DeterminismFailure.Variation, first: [StepResult], version: Int)
        throws
    {
        try repeatExecution(first, version: version, times: Self.repetitions)
        throw failure(found, variation, version: version)
    }
    private func failure(_ found: Difference, _ variation: DeterminismFailure.Variation, version: Int)
        -> DeterminismFailure
    {
        DeterminismFailure(
            step: found.step, shown: steps[found.step].describe(blueprint.wording), difference: found.text,
            variation: variation, version: version, namesVersion: versions != 1...1)
    }
    private func difference(_ first: [StepResult], _ other: [StepResult]) -> Difference? {
        for (step, (a, b)) in zip(first, other).enumerated() {
            if let text = b.difference(from: a, blueprint.wording) { return (step, text) }
        }
        return nil
    }
}
