// Messages that are one buffer: the text, and after it the tag.
import TriremeTransport

extension MessageKey {
    /// Encrypts the text in place, and writes the tag into the last ``Cryptography/tagBytes`` of the message.
    package func encrypt(_ message: UnsafeMutableRawBufferPointer, nonce: UInt64, open: UnsafeRawBufferPointer) {
        precondition(message.count >= Cryptography.tagBytes)
        let text = UnsafeMutableRawBufferPointer(rebasing: message.dropLast(Cryptography.tagBytes))
        encrypt(
            nonce: nonce, open: open, CipherPiece(inPlace: text), .empty, tag: message.baseAddress! + text.count
        )
    }

    /// Decrypts the text in place. Returns false if anything was changed, or if the message is shorter than a tag.
    package func decrypt(_ message: UnsafeMutableRawBufferPointer, nonce: UInt64, open: UnsafeRawBufferPointer) -> Bool
    {
        guard message.count >= Cryptography.tagBytes else { return false }
        let text = UnsafeMutableRawBufferPointer(rebasing: message.dropLast(Cryptography.tagBytes))
        return decrypt(
            nonce: nonce, open: open, text: CipherPiece(inPlace: text), tag: message.baseAddress! + text.count)
    }
}
