// What the transport needs of a cryptographic library. TriremeEncryption provides it, so this module links none.

/// A numbered secret that all members hold.
package protocol SharedSecret: AnyObject, Sendable {
    /// From 1 on. Datagrams name it.
    var number: UInt16 { get }
    /// Whether the other has the same number, cipher and bytes.
    func isSame(as other: any SharedSecret) -> Bool
    /// A key of this secret's cipher, to be derived before its first use.
    func makeKey() -> any MessageKey
}

/// Bytes that a cipher reads from `source` and writes to `target`. The two are equal, or do not overlap.
package struct CipherPiece {
    package let target: UnsafeMutableRawPointer?
    package let source: UnsafeRawPointer?
    package let count: Int

    package init(_ count: Int, from source: UnsafeRawPointer?, to target: UnsafeMutableRawPointer?) {
        self.count = count
        self.source = source
        self.target = target
    }
    package init(inPlace bytes: UnsafeMutableRawBufferPointer) {
        self.init(bytes.count, from: bytes.baseAddress, to: bytes.baseAddress)
    }
    package static var empty: CipherPiece { CipherPiece(0, from: nil, to: nil) }
}

/// A key for authenticated encryption with a tag of 16 bytes. No call allocates. One thread uses it at a time.
package protocol MessageKey: AnyObject {
    /// Replaces the key by the one that its secret gives for this salt and purpose. Neither may be empty.
    func derive(salt: UnsafeRawBufferPointer, purpose: UnsafeRawBufferPointer)

    /// Encrypts the pieces as one message. Never use a nonce twice with one key.
    ///
    /// - Parameter open: bytes that stay readable, and that the tag covers too.
    func encrypt(
        nonce: UInt64, open: UnsafeRawBufferPointer, _ first: CipherPiece, _ second: CipherPiece,
        tag: UnsafeMutableRawPointer)

    /// Returns false if anything was changed; the text's target is then of no use.
    func decrypt(nonce: UInt64, open: UnsafeRawBufferPointer, text: CipherPiece, tag: UnsafeRawPointer) -> Bool
}
