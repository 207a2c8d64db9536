// Messages on their way out, with the secret that is in use. The originals stay as they are, since the log and execution still read them.
import TriremeCore

/// A batch as encrypted datagrams, one after the other. All but the last have ``FragmentPlan/segmentBytes``.
package struct EncryptedFrame {
    /// The longest frame, cut for the narrowest path.
    package static var bytesMaximum: Int {
        let plan = FragmentPlan(mtuBytes: FragmentPlan.mtuBytesMinimum, segmentationOffload: false)
        return (Limits.batchBytesMaximum / (plan.sliceBytes - EncryptedMessage.addedFragmentBytes) + 1)
            * plan.segmentBytes
    }

    package let bytes: UnsafeMutableRawBufferPointer
    let plan: FragmentPlan
    let isWhole: Bool

    /// Describes the next send, as ``Framing/cut(_:header:payload:offset:fragmentHeaders:append:)`` does. `offset` counts in ``bytes``.
    package func cut(offset: inout Int, append: (UnsafeRawPointer, Int) -> Void) -> (bytes: Int, fragments: Int) {
        let count = min(bytes.count - offset, plan.fragmentsPerSend * plan.segmentBytes)
        append(bytes.baseAddress! + offset, count)
        offset += count
        return (count, isWhole ? 0 : (count + plan.segmentBytes - 1) / plan.segmentBytes)
    }
}

extension Framing {
    package var encrypts: Bool { encryption?.sending != nil }
    /// What a control message takes beside its body, at present.
    package var controlHeaderBytes: Int { Limits.datagramHeaderBytes + (encrypts ? EncryptedMessage.addedBytes : 0) }
    /// Room for any control message.
    package static var controlBytesMaximum: Int {
        Limits.datagramHeaderBytes + EncryptedMessage.addedBytes + Limits.controlBodyBytes
    }

    /// Writes a control message of ``controlHeaderBytes`` and `body`, encrypted or not.
    ///
    /// - Parameters:
    ///   - recipients: one bit for each member that may accept it.
    ///   - padding: the caller sends it behind the message. It is not encrypted.
    package func write(
        _ kind: DatagramKind, _ body: UnsafeRawBufferPointer, for recipients: UInt16, to bytes: UnsafeMutableRawPointer,
        padding: UnsafeRawBufferPointer = UnsafeRawBufferPointer(start: nil, count: 0)
    ) {
        guard let channel = encryption?.sending else { return write(kind, body, to: bytes, padding: padding) }
        encrypt(kind, body, for: recipients, to: bytes, channel)
    }

    /// Writes a greeting, which needs a datagram of its own, and returns its length.
    package func write(_ due: DueGreeting, to bytes: UnsafeMutableRawPointer) -> Int {
        let headerBytes = Limits.datagramHeaderBytes + EncryptedMessage.addedBytes
        encryption!.greeting(due).write(to: bytes + headerBytes)
        let body = UnsafeRawBufferPointer(start: bytes + headerBytes, count: Greeting.bytes)
        encrypt(.greeting, body, for: 1 << UInt16(due.member.rawValue), to: bytes, due.channel)
        return headerBytes + body.count
    }

    private func encrypt(
        _ kind: DatagramKind, _ body: UnsafeRawBufferPointer, for recipients: UInt16, to bytes: UnsafeMutableRawPointer,
        _ channel: KeyChannel
    ) {
        let plain = bytes + EncryptedMessage.addedBytes
        write(kind, body, to: plain)
        bytes.copyMemory(from: plain, byteCount: EncryptedMessage.commonBytes)
        let message = EncryptedMessage(
            bytes, count: EncryptedMessage.addedBytes + Limits.datagramHeaderBytes + body.count)
        channel.encrypt(message, for: recipients, CipherPiece(inPlace: message.text))
    }

    /// Encrypts a batch, whole or in fragments, while ``encrypts`` holds.
    ///
    /// - Parameters:
    ///   - buffer: of ``EncryptedFrame/bytesMaximum``.
    ///   - run: the part of the batch, and the numbers of its fragments.
    package func encrypt(
        _ batch: BatchDescriptor, header: UnsafeRawPointer, payload: UnsafeRawPointer, for recipients: UInt16,
        into buffer: UnsafeMutableRawPointer, run: PacketRun? = nil
    ) -> EncryptedFrame {
        let channel = encryption!.sending!
        let (common, text, headerBytes) = (
            EncryptedMessage.commonBytes, EncryptedMessage.textOffset, Limits.headerBytes
        )
        let frameBytes = headerBytes + Int(batch.payloadBytes)
        if run?.isWhole ?? plan.fitsWhole(frameBytes: frameBytes) {
            buffer.copyMemory(from: header, byteCount: common)
            channel.encrypt(
                EncryptedMessage(buffer, count: frameBytes), for: recipients,
                CipherPiece(headerBytes - text, from: header + common, to: buffer + text),
                CipherPiece(frameBytes - headerBytes, from: payload, to: buffer + headerBytes))
            return EncryptedFrame(
                bytes: UnsafeMutableRawBufferPointer(start: buffer, count: frameBytes), plan: plan, isWhole: true)
        }
        let range = run?.range ?? 0..<frameBytes
        var (offset, next) = (range.lowerBound, buffer)
        while offset < range.upperBound {
            let tag = run?.tag(ofPacket: (next - buffer) / plan.segmentBytes)
            let slice = min(plan.sliceBytes - EncryptedMessage.addedFragmentBytes, range.upperBound - offset)
            let rest = WireFormat.fragmentHeaderBytes - common
            writeHeader(ofFragment: batch, offset: offset, sliceBytes: slice, tag: tag, to: next)
            (next + text).copyMemory(from: next + common, byteCount: rest)
            (next + text + rest).initializeMemory(as: UInt8.self, repeating: 0, count: headerBytes - text - rest)
            let ofHeader = max(0, min(headerBytes - offset, slice))
            // The copy takes less time than a second piece takes in the cipher.
            if ofHeader > 0 { (next + headerBytes).copyMemory(from: header + offset, byteCount: ofHeader) }
            (next + headerBytes + ofHeader).copyMemory(
                from: payload + (offset + ofHeader - headerBytes), byteCount: slice - ofHeader)
            let message = EncryptedMessage(next, count: headerBytes + slice)
            channel.encrypt(message, for: recipients, CipherPiece(inPlace: message.text))
            offset += slice
            next += headerBytes + slice
        }
        return EncryptedFrame(
            bytes: UnsafeMutableRawBufferPointer(start: buffer, count: next - buffer), plan: plan, isWhole: false)
    }
}
