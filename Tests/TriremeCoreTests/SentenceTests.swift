// Sentences keep their causes and remedies while they are joined, wrapped in errors, and sent.
import Testing
import TriremeCore

@Suite struct SentenceTests {
    private struct Failure: Explained { let sentence: Sentence }

    @Test func eachReaderGetsItsOwnRemedies() {
        let path = "/srv/größe --join"
        let inner: Sentence = "start \(path) with \(.join)"
        let whole: Sentence = "ü: \(Failure(sentence: inner))" + ", never with \(.format)"
        #expect(whole.text == "ü: start \(path) with --join, never with --format")
        #expect(whole.worded(.swift).text == "ü: start \(path) with joins: true, never with format: true")
        #expect(whole.worded(.swift).worded(.c).text == "ü: start \(path) with TRIREME_JOIN, never with TRIREME_FORMAT")
        #expect(whole.worded(.c).worded(.command) == whole && whole.offers(.join) && !whole.offers(.force))
    }

    @Test func aCauseOutlastsWrappingAndWording() {
        let wrapped: Sentence = "shard 1: \(Failure(sentence: Advice.removed(ReplicaID(2))))"
        #expect(Failure(sentence: wrapped.worded(.c)).isCaused(by: .memberRemoved))
        #expect(Sentence(wrapped.text).cause == nil)
    }

    /// As the release 0.8.0 sends and expects them.
    @Test(arguments: [
        (
            Cause.shardRemoved,
            "shard 3 was removed from the cluster, and its keys are in other shards: send the request again"
        ),
        (.shardNotNamed, "this host has shards 0 and 1: name one with --shard"),
        (
            .snapshotReplaced,
            "the replica replaced its snapshot before it was sent, or its disk has lost some of it: use a faster link, or ask another replica"
        ),
        (.requestUnknown, "\"barrier\" is not understood by this program"),
        (.moveCancelled, "2 of 9 ranges have moved, and the next try goes on with the rest: the move was cancelled"),
    ]) func aCauseCrossesTheNetwork(cause: Cause, text: String) {
        #expect(Sentence(received: text).cause == cause && text.hasSuffix(cause.refusal().text))
    }
}
