// From arguments to what is ordered: the commands that go through the log.

import Trireme
import TriremeKeyValue
import TriremeRuntime

extension RespConnection {
    var argumentCount: Int { loop.parser.arguments.count }
    func argument(_ index: Int) -> UnsafeRawBufferPointer { loop.parser.arguments[index] }
    func word(_ index: Int) -> UInt64 { RespCommandTable.word(argument(index)) }

    /// Does what the command in the parser says. `false`: the replica has no room; the command is to be tried again.
    func execute() -> Bool {
        if login.isRestricted, refusesCommand() { return true }
        guard let found = loop.table.find(loop.parser.arguments[0]) else {
            if isHTTP { return refuseHTTP() }
            return refuseWhole(RespError.unknownCommand(loop.parser.arguments))
        }
        guard found.takes(loop.parser.arguments.count) else {
            if isHTTP { return refuseHTTP() }
            return refuseWhole(Array(RespError.wrongArity(found.spec.name).utf8))
        }
        loop.commands &+= 1
        if let own = loop.ownRanges, redirects(found, own) { return true }
        if redirections.isLeftToLog { return performAlone(found) }
        return isInTransaction ? enqueue(found) : perform(found)
    }

    func perform(_ found: RespCommandTable.Found) -> Bool {
        switch found.verb {
        case .forward: return forward(found.operation, found.options)
        case .set: return set()
        case .add: return add(found.options.contains(.short) ? -1 : 1)
        case .addTo: return addTo()
        case .subtract: return subtract()
        case .setMany:
            guard loop.parser.arguments.count % 2 == 1 else { return refuse(found) }
            return forward(found.options.contains(.ifAbsent) ? .setManyIfAbsent : .setMany, [])
        case .setUntil: return setUntil(found)
        case .getUntil: return getUntil()
        case .expire: return expire(found)
        case .range: return range()
        case .overwrite: return overwrite()
        case .setFields:
            guard loop.parser.arguments.count % 2 == 0 else { return refuse(found) }
            return forward(.setFields, found.options)
        case .addToField: return addToField()
        case .scan: return scan()
        case .scanFields: return scanFields()
        case .flush: return flush()
        case .deleteIf: return deleteIf()
        case .eval: return evaluate(isByHash: found.options.contains(.short))
        case .wait: return wait()
        case .openSession: return openSession()
        case .runInSession: return runInSession()
        case .closeSession: return closeSession()
        case .exec: return endTransaction()
        case .watch: return watch()
        case .cluster: return cluster()
        default:
            // A connection keeps some arguments, such as its name.
            let bytes = (1..<argumentCount).reduce(0) { $0 + argument($1).count }
            guard bytes <= 65_536 || found.verb == .ping || found.verb == .echo else {
                return refuse(RespError.longLocalCommand)
            }
            answer(found.verb)
            return true
        }
    }

    /// For a command that the replica has not taken.
    func reply(_ refusal: CommandOutcome.Refusal) {
        switch refusal {
        case .diskFull: reply(RespError.diskFull)
        case .damaged: reply(RespError.damaged)
        case .stalled(let reason): reply(RespError.standstill(reason ?? .undecided))
        default: reply(RespError.refused)
        }
    }

    func refuse(_ text: StaticString) -> Bool {
        reply(text)
        return true
    }
    func refuse(_ text: String) -> Bool {
        reply(text)
        return true
    }
    private func refuse(_ error: [UInt8]) -> Bool {
        reply(error)
        return true
    }
    private func refuse(_ found: RespCommandTable.Found) -> Bool {
        refuse(RespError.wrongArity(found.spec.name))
    }

    /// Begins a command of the log.
    @inline(__always)
    func begin(_ operation: KeyValueOperation, _ options: KeyValueFlags = [], count: Int) {
        loop.encoder.begin(operation, isResp3 ? options.union(.resp3) : options, count: count)
    }

    /// Hands on all arguments as they are.
    @inline(__always)
    private func forward(_ operation: KeyValueOperation, _ options: KeyValueFlags) -> Bool {
        begin(operation, options, count: loop.parser.arguments.count - 1)
        for index in 1..<loop.parser.arguments.count { loop.encoder.add(loop.parser.arguments[index]) }
        return submit()
    }

    // MARK: Strings

    private func set() -> Bool {
        var options: KeyValueFlags = []
        var time: RespTime?
        var expected: UnsafeRawBufferPointer?
        var index = 3
        while index < loop.parser.arguments.count {
            let option = word(index)
            index += 1
            switch option {
            case RespOption.nx: options.insert(.ifAbsent)
            case RespOption.xx: options.insert(.ifPresent)
            case RespOption.get: options.insert(.returnOld)
            case RespOption.ifeq where expected == nil && index < argumentCount:
                expected = argument(index)
                index += 1
            case RespOption.keepttl where time == nil: options.insert(.keepDeadline)
            case RespOption.ex, RespOption.px, RespOption.exat, RespOption.pxat:
                guard time == nil, !options.contains(.keepDeadline), index < argumentCount else {
                    return refuse(RespError.syntax)
                }
                time = RespTime(option, argument(index))
                index += 1
            default: return refuse(RespError.syntax)
            }
        }
        guard !options.isSuperset(of: [.ifAbsent, .ifPresent]) else { return refuse(RespError.syntax) }
        if let expected { return set(ifEqual: expected, options, time) }
        guard let time else {
            begin(.set, options, count: 2)
            loop.encoder.add(loop.parser.arguments[1])
            loop.encoder.add(loop.parser.arguments[2])
            return submit()
        }
        return submit(until: time, "set", begin: .setUntil, options) {
            loop.encoder.add(argument(1))
            loop.encoder.add(argument(2))
        }
    }
    private func set(ifEqual expected: UnsafeRawBufferPointer, _ options: KeyValueFlags, _ time: RespTime?) -> Bool {
        guard options.isDisjoint(with: [.ifAbsent, .ifPresent]) else { return refuse(RespError.syntax) }
        func addPair() { for index in 1...2 { loop.encoder.add(argument(index)) } }
        if let time { return submit(until: time, "set", begin: .setIfEqual, options, last: expected, addPair) }
        begin(.setIfEqual, options, count: 4)
        addPair()
        loop.encoder.add(amount: 0)
        loop.encoder.add(expected)
        return submit()
    }
    private func deleteIf() -> Bool {
        guard argumentCount > 2 else { return forward(.delete, []) }
        guard argumentCount == 4, word(2) == RespOption.ifeq else { return refuse(RespError.syntax) }
        begin(.release, count: 2)
        for index in [1, 3] { loop.encoder.add(argument(index)) }
        return submit()
    }
    /// SETEX and PSETEX.
    private func setUntil(_ found: RespCommandTable.Found) -> Bool {
        let isSeconds = found.options.contains(.short)
        let time = RespTime(isSeconds ? RespOption.ex : RespOption.px, argument(2))
        return submit(until: time, isSeconds ? "setex" : "psetex", begin: .setUntil, []) {
            loop.encoder.add(argument(1))
            loop.encoder.add(argument(3))
        }
    }
    private func getUntil() -> Bool {
        switch argumentCount {
        case 2: return forward(.get, [])
        case 3 where word(2) == RespOption.persist:
            begin(.getUntil, count: 1)
            loop.encoder.add(argument(1))
            return submit()
        case 4:
            guard let time = RespTime(known: word(2), argument(3)) else { return refuse(RespError.syntax) }
            return submit(until: time, "getex", begin: .getUntil, []) { loop.encoder.add(argument(1)) }
        default: return refuse(RespError.syntax)
        }
    }
    /// A command with a time, which only `last` follows.
    private func submit(
        until time: RespTime, _ name: String, begin operation: KeyValueOperation, _ options: KeyValueFlags,
        last: UnsafeRawBufferPointer? = nil, _ addArguments: () -> Void
    ) -> Bool {
        guard let milliseconds = time.milliseconds else { return refuse(RespError.notAnInteger) }
        guard milliseconds > 0, milliseconds < RespTime.latest else { return refuse(RespError.invalidTime(name)) }
        begin(
            operation, time.isAbsolute ? options.union(.absolute) : options,
            count: operation == .getUntil ? 2 : last == nil ? 3 : 4)
        addArguments()
        loop.encoder.add(amount: milliseconds)
        if let last { loop.encoder.add(last) }
        return submit()
    }

    private func add(_ amount: Int64) -> Bool {
        begin(.add, count: 2)
        loop.encoder.add(loop.parser.arguments[1])
        loop.encoder.add(amount: amount)
        return submit()
    }
    private func addTo() -> Bool {
        guard let amount = parseInteger(loop.parser.arguments[2]) else { return refuse(RespError.notAnInteger) }
        return add(amount)
    }
    private func subtract() -> Bool {
        guard let amount = parseInteger(loop.parser.arguments[2]) else { return refuse(RespError.notAnInteger) }
        // Its opposite does not exist.
        guard amount != .min else { return refuse(RespError.decrementOverflow) }
        return add(-amount)
    }

    private func range() -> Bool {
        guard let first = parseInteger(argument(2)), let last = parseInteger(argument(3)) else {
            return refuse(RespError.notAnInteger)
        }
        begin(.range, count: 2)
        loop.encoder.add(argument(1))
        loop.encoder.add(numbers: first, last)
        return submit()
    }
    private func overwrite() -> Bool {
        guard let place = parseInteger(argument(2)) else { return refuse(RespError.notAnInteger) }
        guard place >= 0 else { return refuse(RespError.negativePlace) }
        begin(.overwrite, count: 3)
        loop.encoder.add(argument(1))
        loop.encoder.add(amount: place)
        loop.encoder.add(argument(3))
        return submit()
    }

    private func addToField() -> Bool {
        guard let amount = parseInteger(argument(3)) else { return refuse(RespError.notAnInteger) }
        begin(.addToField, count: 3)
        loop.encoder.add(argument(1))
        loop.encoder.add(argument(2))
        loop.encoder.add(amount: amount)
        return submit()
    }

    // MARK: Keys

    private func expire(_ found: RespCommandTable.Found) -> Bool {
        let isSeconds = found.options.contains(.short)
        var options = found.options.intersection(.absolute)
        for index in 3..<max(3, argumentCount) {
            switch word(index) {
            case RespOption.nx: options.insert(.ifAbsent)
            case RespOption.xx: options.insert(.ifPresent)
            case RespOption.gt: options.insert(.ifLater)
            case RespOption.lt: options.insert(.ifEarlier)
            default: return refuse(RespError.unsupportedOption(argument(index)))
            }
        }
        guard !options.contains(.ifAbsent) || options.isDisjoint(with: [.ifPresent, .ifLater, .ifEarlier]) else {
            return refuse(RespError.exclusiveOptions)
        }
        guard !options.isSuperset(of: [.ifLater, .ifEarlier]) else { return refuse(RespError.oppositeOptions) }
        guard let time = parseInteger(argument(2)) else { return refuse(RespError.notAnInteger) }
        let (milliseconds, overflow) = time.multipliedReportingOverflow(by: isSeconds ? 1_000 : 1)
        guard !overflow, milliseconds < RespTime.latest else {
            return refuse(RespError.invalidTime(found.spec.name))
        }
        begin(.expire, options, count: 2)
        loop.encoder.add(argument(1))
        loop.encoder.add(amount: milliseconds)
        return submit()
    }

    private func flush() -> Bool {
        if loop.parser.arguments.count > 1 {
            let option = RespCommandTable.word(loop.parser.arguments[1])
            guard loop.parser.arguments.count == 2, option == RespOption.async || option == RespOption.sync else {
                return refuse(RespError.syntax)
            }
        }
        begin(.removeAll, count: 0)
        return submit()
    }

    /// Removing all keys counts as an administrative change.
    func logFlush(_ outcome: CommandOutcome) {
        let result =
            switch outcome {
            case .executed(let reply) where !["-", "_", "*-"].contains(where: { reply.starts(with: $0.utf8) }):
                "it was executed"
            case .executed, .refused: "it was refused"
            case .unknown: "its outcome is unknown"
            }
        loop.logger.notice("user \(login.userName.printable) at \(address) asked for: FLUSHALL; \(result)")
    }

    private func scan() -> Bool {
        loop.scannedAt = loop.eventLoop.now
        guard let cursor = UInt64(String(decoding: argument(1), as: UTF8.self)) else {
            return refuse(RespError.invalidCursor)
        }
        guard let options = scanOptions(from: 2, mayHaveType: true) else { return true }
        var flags: KeyValueFlags = []
        if options.pattern != nil { flags.insert(.hasPattern) }
        if options.type != nil { flags.insert(.hasType) }
        begin(.scan, flags, count: 3)
        loop.encoder.add(numbers: Int64(bitPattern: cursor), options.count)
        loop.encoder.add(options.pattern ?? UnsafeRawBufferPointer(start: nil, count: 0))
        loop.encoder.add(options.type ?? UnsafeRawBufferPointer(start: nil, count: 0))
        return submit()
    }
    private func scanFields() -> Bool {
        guard let cursor = UInt64(String(decoding: argument(2), as: UTF8.self)) else {
            return refuse(RespError.invalidCursor)
        }
        guard let options = scanOptions(from: 3, mayHaveType: false) else { return true }
        begin(.allFields, [.asScan, .hasPage], count: 2)
        loop.encoder.add(argument(1))
        let everything: StaticString = "*"
        loop.encoder.add(
            numbers: Int64(bitPattern: cursor), options.count,
            then: options.pattern ?? UnsafeRawBufferPointer(start: everything.utf8Start, count: 1))
        return submit()
    }
    private struct ScanOptions {
        var pattern: UnsafeRawBufferPointer?
        var type: UnsafeRawBufferPointer?
        var count: Int64 = 10
    }
    /// `nil`: they are wrong, and that has been answered.
    private func scanOptions(from start: Int, mayHaveType: Bool) -> ScanOptions? {
        var options = ScanOptions()
        for index in stride(from: start, to: argumentCount, by: 2) {
            let value = index + 1 < argumentCount ? argument(index + 1) : nil
            switch (word(index), value) {
            case (RespOption.match, let pattern?): options.pattern = pattern
            case (RespOption.type, let type?) where mayHaveType: options.type = type
            case (RespOption.count, let count?):
                guard let number = parseInteger(count) else {
                    reply(RespError.notAnInteger)
                    return nil
                }
                guard number > 0 else { fallthrough }
                options.count = number
            default:
                reply(RespError.syntax)
                return nil
            }
        }
        return options
    }
}
