// Tells the service manager which failures no restart cures, so that the unit fails and somebody looks at it.
import Glibc
import Trireme
import TriremeCore
import TriremeStorage
import TriremeTuning

package enum FinalFailure {
    /// Scripts expect 1 for every failure, so only a caller that sets the variable gets another code.
    package static func exitCode(for error: any Error) -> Int32 {
        let wanted = getenv("TRIREME_FINAL_EXIT_CODE").flatMap { UInt8(String(cString: $0)) }
        return isFinal(error) ? Int32(max(1, wanted ?? 1)) : 1
    }

    /// In doubt a failure is not final. An address, a name server, a device or another member may only be late.
    package static func isFinal(_ error: any Error) -> Bool {
        guard let error = error as? TriremeError else { return error is TuningError }
        if error.cause is PassingCause || error.cause is HostName.Failure { return false }
        switch error.code {
        case .invalidConfiguration, .wrongCluster, .dataDirectory, .damagedLog, .unsupportedVersion: return true
        case .stopped:
            return error.cause.map(isFinal) == true || error.isCaused(by: .memberRemoved)
        default: return false
        }
    }
}
