// How a batch's payload is laid out (PROTOCOL §16). The order does not depend on it.

/// Bits 16 to 30 of a batch's stride, in its frame and in its record.
public enum BatchForm: UInt16, Sendable {
    /// Commands, or nothing.
    case plain = 0
    /// Commands, and after them a table of their sessions and deadlines.
    case enveloped = 1
    /// A part of one large command. The batch counts that command if the part is the last one, and none otherwise.
    case piece = 2
    /// No commands, and bytes by which the members agree on a schema (PROTOCOL §21).
    case note = 3

    /// Bytes before the part in a piece: the bytes of the whole, and the part's offset in it.
    public static let pieceHeaderBytes = 8
    /// Bytes before the block in a compressed payload of any form: the length and the checksum of the expanded one.
    public static let compressedHeaderBytes: Int = 8

    /// The stride field of a batch of this form.
    @inlinable public func field(stride: Int) -> UInt32 { UInt32(rawValue) << 16 | UInt32(stride) }
}

extension BatchDescriptor {
    /// `nil` for a form that no cluster version has.
    @inlinable public var form: BatchForm? { BatchForm(rawValue: UInt16(truncatingIfNeeded: stride >> 16) & 0x7FFF) }
    /// Whether the payload has to be expanded first. Count, stride and form are those of the expanded one.
    @inlinable public var isCompressed: Bool {
        get { stride >> 31 != 0 }
        set { stride = stride & 0x7FFF_FFFF | (newValue ? 1 << 31 : 0) }
    }
    /// Bytes of each command when all have one length; 0 when each carries its own.
    @inlinable public var commandStride: Int { Int(stride & 0xFFFF) }
    /// No client waits for it: it only has a slot decided (PROTOCOL §11), or is a note.
    @inlinable public var isEmpty: Bool { count == 0 && (stride >> 16 == 0 || stride >> 16 == BatchForm.note.rawValue) }

    /// Whether count, stride and length fit each other.
    public var isConsistent: Bool {
        let (count, bytes) = (Int(count), Int(payloadBytes))
        // The rest is checked against the expanded length.
        if isCompressed {
            return form != nil && form != .note && bytes > BatchForm.compressedHeaderBytes
                && (count > 0 || form == .piece)
        }
        return switch form {
        case .plain: stride == 0 || count * commandStride == bytes
        case .enveloped: count > 0 && count * max(4, commandStride) < bytes
        case .piece: count <= 1 && commandStride == 0 && bytes > BatchForm.pieceHeaderBytes
        case .note: count == 0 && commandStride == 0 && bytes > 0
        case nil: false
        }
    }
}
