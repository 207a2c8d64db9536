// What a task is told when an overload ends its wait early. The codes are those that its timeout would bring.
import TriremeConfiguration

extension TriremeError {
    package static let commandWouldBeLate: TriremeError = TriremeError(
        .notSubmitted,
        "the command was not executed, since the cluster is overloaded and its reply would come after the timeout: retry after a pause, or allow more time"
    )
    package static let readWouldBeLate: TriremeError = TriremeError(
        .unavailable,
        "the read was refused, since the replica is overloaded and its answer would come after the timeout: retry after a pause, or allow more time"
    )
}
