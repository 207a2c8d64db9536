// `checkDeterminism` without a testing library. It prints one word for each of three calls from one line.
import Trireme
import TriremeTesting

struct Lengths: ReplicatedService {
    var usesHashValue: Bool
    mutating func execute(_ text: String, in context: inout Context) -> Int {
        usesHashValue ? text.hashValue : text.count
    }
}

for usesHashValue in [false, true, false] {
    do {
        try checkDeterminism({ Lengths(usesHashValue: usesHashValue) }, commands: ["tea"])
        print("passes")
    } catch let failure as DeterminismFailure {
        print(failure.variation)
    }
}
