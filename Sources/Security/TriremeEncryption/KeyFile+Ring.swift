// A key file as the transport uses it.
import TriremeTransport

extension KeyFile {
    /// Its salts are random: a copied data directory repeats everything else that could name a start.
    package func ring(isRequired: Bool) -> KeyRing {
        KeyRing(secrets, isRequired: isRequired) {
            let bytes = Cryptography.randomBytes(16)
            return bytes.withUnsafeBytes {
                Salt(low: $0.loadUnaligned(as: UInt64.self), high: $0.loadUnaligned(fromByteOffset: 8, as: UInt64.self))
            }
        }
    }
}
