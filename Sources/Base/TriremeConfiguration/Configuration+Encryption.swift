// Whether and how the datagrams between members are encrypted.

extension Configuration {
    /// Which datagrams a replica sends and accepts. A running cluster changes it one replica at a time, one step at a time.
    public enum Encryption: String, Sendable, CaseIterable {
        /// The replica reads and sends plaintext only.
        case off
        /// The replica reads both kinds, and encrypts once all members hold the key. This protects nothing: it is the step between the other two.
        case accept
        /// The replica encrypts everything, and refuses plaintext.
        case require
    }

    /// ``encryption``, or its default.
    package var encryptionInUse: Encryption { encryption ?? (keyFile == nil ? .off : .require) }

    func validateEncryption() throws(TriremeError) {
        if keyFile == "" {
            throw TriremeError(
                .invalidConfiguration, "keyFile is empty; the path of a file from trireme keygen is needed")
        }
        if let encryption, encryption != .off, keyFile == nil {
            throw TriremeError(
                .invalidConfiguration,
                "encryption is \"\(encryption.rawValue)\" and keyFile is missing; make a key file with trireme keygen, copy it to every member, and name it in keyFile"
            )
        }
    }
}
