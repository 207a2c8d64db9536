import TriremeClient

public struct Sum: ReplicatedService {
    var total = 0

    public init() {}
    public mutating func execute(_ amount: Int, in context: inout Context) -> Int {
        total &+= amount
        return total
    }
}
