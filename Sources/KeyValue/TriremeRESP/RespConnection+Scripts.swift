// EVAL, EVALSHA and SCRIPT, for the scripts of ``RespScripts``.
import TriremeKeyValue

extension RespConnection {
    func evaluate(isByHash: Bool) -> Bool {
        guard let keys = parseInteger(argument(2)) else { return refuse(RespError.notAnInteger) }
        guard keys >= 0 else { return refuse(RespError.negativeKeys) }
        guard keys <= argumentCount - 3 else { return refuse(RespError.tooManyKeys) }
        let found = isByHash ? loop.scripts.find(hash: argument(1)) : loop.scripts.add(argument(1))?.script
        guard let script = found else { return refuse(isByHash ? RespError.noScript : RespError.unknownScript) }
        let first = 3 + Int(keys)
        guard keys >= 1, argumentCount > first else { return refuse(RespError.lockArguments) }
        switch script {
        case .release:
            begin(.release, count: 2)
            loop.encoder.add(argument(3))
            loop.encoder.add(argument(first))
            return submit()
        case .extend(let options, let isSeconds): return extend(first, options, isSeconds: isSeconds)
        case .extendOrAdd(let options):
            guard argumentCount > first + 2 else { return refuse(RespError.lockArguments) }
            let adds = argument(first + 2).elementsEqual([48])
            return extend(first, adds ? options.union(.adds) : options, isSeconds: false)
        }
    }
    private func extend(_ first: Int, _ options: KeyValueFlags, isSeconds: Bool) -> Bool {
        guard argumentCount > first + 1 else { return refuse(RespError.lockArguments) }
        guard let time = parseInteger(argument(first + 1)), time < RespTime.latest / 1_000,
            time > -RespTime.latest / 1_000
        else { return refuse(RespError.notAnInteger) }
        begin(.extend, options, count: 3)
        loop.encoder.add(argument(3))
        loop.encoder.add(argument(first))
        loop.encoder.add(amount: isSeconds ? time * 1_000 : time)
        return submit()
    }

    func script() {
        switch word(1) {
        case RespOption.load where argumentCount == 3:
            guard let hash = loop.scripts.add(argument(2))?.hash else { return reply(RespError.unknownScript) }
            reply("$\(hash.utf8.count)\r\n\(hash)\r\n")
        case RespOption.exists where argumentCount > 2:
            var reply = RespReply(isResp3: isResp3)
            reply.array(argumentCount - 2)
            for index in 2..<argumentCount { reply.integer(loop.scripts.find(hash: argument(index)) == nil ? 0 : 1) }
            self.reply(reply.bytes)
        case RespOption.flush:
            loop.scripts.removeAll()
            reply("+OK\r\n" as StaticString)
        default: refuseSubcommand(RespError.unknownSubcommand("SCRIPT", argument(1)))
        }
    }
}
