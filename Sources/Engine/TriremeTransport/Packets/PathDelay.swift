// Splits the round trips to one member into the path and its queues. Pure: times are in nanoseconds.

struct PathDelay {
    /// What a receipt tells of its latest packet.
    struct Sample {
        var sentAt: UInt64
        var arrivedAt: UInt64
        /// The round trip without the time that the receipt was held.
        var networkNanoseconds: UInt64
        /// The usual time until a requested receipt is here.
        var answerNanoseconds: UInt64
    }

    var drain: QueueDrain = QueueDrain()
    private(set) var leastRoundTrip: Double = 0
    /// The time to a receipt without the cluster's own queue on the way there. It includes the hosts' delays.
    private(set) var base: Double = 0
    /// The cluster's own queue on the way there.
    private(set) var latestQueue: Double = 0
    private(set) var meanQueue: Double = 0
    private(set) var meanReturnQueue: Double = 0
    private var oneWay: DelayMeter = DelayMeter()
    private var roundTrips: DelayMeter = DelayMeter()

    /// The queue that other traffic kept during the last drain.
    var foreignQueue: Double { max(0, drain.roundTrip - leastRoundTrip) }

    mutating func note(_ sample: Sample, now: UInt64) {
        oneWay.arrived(sentAt: sample.sentAt, arrivedAt: sample.arrivedAt, now: now)
        roundTrips.arrived(sentAt: 0, arrivedAt: sample.networkNanoseconds, now: now)
        let bothQueues = roundTrips.takeLeast()
        leastRoundTrip = Double(sample.networkNanoseconds - bothQueues)
        // The one-way delay leaves out the queues on the way back. The round trip needs no second clock, and bounds it.
        let queue = Double(min(oneWay.takeLeast(), bothQueues))
        drain.note(roundTrip: leastRoundTrip + queue)
        latestQueue = max(0, queue - foreignQueue)
        meanQueue += (latestQueue - meanQueue) / 8
        meanReturnQueue += (Double(bothQueues) - queue - meanReturnQueue) / 8
        base = max(leastRoundTrip, Double(sample.answerNanoseconds) - meanQueue)
    }
}
