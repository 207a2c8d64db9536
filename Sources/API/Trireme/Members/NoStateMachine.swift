// What the host of a witness holds in the place of a state machine. The engine never calls it.

package struct NoStateMachine: StateMachine {
    package init() {}
    package func apply(_ batch: borrowing CommandBatch, replies: inout ReplyWriter) {}
    package func snapshot(to writer: inout SnapshotWriter) {}
    package func restore(from reader: inout SnapshotReader) {}
    package var digest: UInt64 { 0 }
}
