// Consecutive packets of one frame that leave in one send, and their bytes on the wire.
import TriremeCore

/// How frames are cut at present.
public struct Slicing: Sendable {
    /// A frame of up to so many bytes is one packet, without a fragment's header.
    let wholeBytes: Int
    let sliceBytes: Int
    let runBytes: Int
}

public struct PacketRun {
    public let frame: FrameName
    public let receivers: MemberSet
    public let flow: Flow
    public let batch: BatchDescriptor
    let payload: UnsafeRawPointer
    /// The run's place in the frame.
    public let range: Range<Int>
    /// Whether the run is a whole frame in one packet.
    public let isWhole: Bool
    public let packets: Int
    public let isRepeat: Bool
    let firstNumber: UInt64
    /// What the last packet requests.
    let request: PacketTag.Request

    func tag(ofPacket index: Int) -> PacketTag {
        PacketTag(
            number: firstNumber + UInt64(index), flow: flow, isRepeat: isRepeat,
            request: index == packets - 1 ? request : .none)
    }
}

extension Framing {
    /// Room for the headers of a run: those of its fragments, and then the frame's.
    public static var runHeaderBytes: Int { runFrameHeaderOffset + Limits.headerBytes }
    private static var runFrameHeaderOffset: Int { FragmentPlan.segmentsMaximum * WireFormat.fragmentHeaderBytes }

    public var slicing: Slicing {
        let slice = plan.sliceBytes - (encrypts ? EncryptedMessage.addedFragmentBytes : 0)
        return Slicing(wholeBytes: plan.segmentBytes, sliceBytes: slice, runBytes: slice * plan.fragmentsPerSend)
    }

    /// Describes a run as a gather list, which splits into datagrams at multiples of ``FragmentPlan/segmentBytes``. Returns its length.
    ///
    /// - Parameter headers: of ``runHeaderBytes``, in use until the run is sent.
    public func cut(_ run: PacketRun, headers: UnsafeMutableRawPointer, append: (UnsafeRawPointer, Int) -> Void) -> Int
    {
        var offset = run.range.lowerBound
        return cut(
            run.batch, header: writeHeader(of: run, in: headers), payload: run.payload, offset: &offset,
            fragmentHeaders: headers, run: run, append: append
        ).bytes
    }
    /// Encrypts a run into a buffer of ``EncryptedFrame/bytesMaximum``. The copy serves all its receivers.
    package func encrypt(_ run: PacketRun, headers: UnsafeMutableRawPointer, into buffer: UnsafeMutableRawPointer)
        -> EncryptedFrame
    {
        encrypt(
            run.batch, header: writeHeader(of: run, in: headers), payload: run.payload,
            for: run.flow == .group ? .max : run.receivers.bits, into: buffer, run: run)
    }

    private func writeHeader(of run: PacketRun, in headers: UnsafeMutableRawPointer) -> UnsafeRawPointer {
        let header = headers + Self.runFrameHeaderOffset
        if run.range.lowerBound == 0 { write(run.batch, to: header) }
        if run.isWhole { BatchHeader.add(run.tag(ofPacket: 0), to: header) }
        return UnsafeRawPointer(header)
    }
}
