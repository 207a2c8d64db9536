// Polls a client for the library itself, which keeps the completions. The client's thread.
import CTriremeAPI
import Trireme

final class PollCopier {
    static var capacity: Int { 256 }

    private let array: UnsafeMutableBufferPointer<trireme_completion> = .allocate(capacity: PollCopier.capacity)
    private var completions: Completions = Completions()

    deinit { array.deallocate() }

    func poll(_ fill: (inout Completions) -> Void) -> [KeptCompletion] {
        completions.begin(SizedArray(array))
        fill(&completions)
        return array[..<completions.count].map(KeptCompletion.init(copying:))
    }
}
