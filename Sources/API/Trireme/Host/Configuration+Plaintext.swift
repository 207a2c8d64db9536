// Refuses a start that would put commands or secrets on a network in plaintext, unless the configuration asks for that.

extension Configuration {
    /// A member's own address decides. A socket at a loopback address reaches no other host, whoever joins the cluster later.
    ///
    /// - Parameters:
    ///   - address: the one that the member's sockets bind.
    ///   - source: where the settings are, for the message.
    package func refusePlaintext(at address: IPAddress, source: String = "the configuration") throws(TriremeError) {
        guard !address.isLoopback else { return }
        if keyFile == nil, encryption == nil {
            #if Encryption
                let remedy = "name a key file from trireme keygen in keyFile"
            #else
                let remedy = "build with the trait Encryption and name a key file in keyFile"
            #endif
            throw TriremeError(
                .invalidConfiguration,
                "\(source) has no keyFile, so whoever reaches the network of \(address) could read and forge commands: \(remedy), "
                    + "or set \"encryption\": \"off\" if you trust that network or the other members run without a key")
        }
        if hostRestriction == .noTLS {
            throw TriremeError(
                .invalidConfiguration,
                "\(source) has usersFile and no tls, so whoever watches the network of \(address) could read the users' secrets: set tls, "
                    + "or \"access\": \"plaintext\" if you trust that network")
        }
    }
}
