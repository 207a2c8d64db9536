// COMMAND: what clients ask about the commands before they send any. redis-cli has its help from here.

extension RespConnection {
    func command() {
        let specs = loop.table.specs
        if argumentCount == 1 { return describe(specs) }
        switch word(1) {
        case RespOption.count where argumentCount == 2: reply(":\(specs.count)\r\n")
        case RespOption.docs: document(argumentCount == 2 ? specs : (2..<argumentCount).compactMap { spec($0) })
        case RespOption.list:
            reply {
                $0.array(specs.count)
                for spec in specs { $0.bulk(spec.name) }
            }
        case RespOption.info: describe(argumentCount == 2 ? specs : (2..<argumentCount).map { spec($0) })
        case RespOption.getkeys where argumentCount > 2: keys()
        default: refuseSubcommand(RespError.unknownSubcommand("COMMAND", argument(1)))
        }
    }

    private func spec(_ index: Int) -> RespSpec? { loop.table.find(argument(index))?.spec }

    /// Redis's description of each, without hints, particulars of keys and subcommands; null for an unknown one.
    private func describe(_ specs: [RespSpec?]) {
        reply {
            $0.array(specs.count)
            for spec in specs {
                guard let spec else {
                    $0.nullArray()
                    continue
                }
                $0.array(10)
                $0.bulk(spec.name)
                $0.integer(spec.arity)
                $0.set(spec.flags)
                $0.integer(spec.keys.places.first)
                $0.integer(spec.keys.places.last)
                $0.integer(spec.keys.places.step)
                $0.set(spec.categories)
                for _ in 0..<3 { $0.array(0) }
            }
        }
    }

    /// The words of a command's syntax become its arguments, which redis-cli puts together again.
    private func document(_ specs: [RespSpec]) {
        reply {
            $0.map(specs.count)
            for spec in specs {
                let arguments = spec.arguments
                $0.bulk(spec.name)
                $0.map(arguments.isEmpty ? 3 : 4)
                $0.bulk("summary")
                $0.bulk(spec.summary)
                $0.bulk("since")
                $0.bulk(spec.since)
                $0.bulk("group")
                $0.bulk(spec.group)
                guard !arguments.isEmpty else { continue }
                $0.bulk("arguments")
                $0.array(arguments.count)
                for argument in arguments {
                    $0.map(argument.flags.isEmpty ? 2 : 3)
                    $0.bulk("name")
                    $0.bulk(argument.name)
                    $0.bulk("type")
                    $0.bulk("string")
                    guard !argument.flags.isEmpty else { continue }
                    $0.bulk("flags")
                    $0.set(argument.flags)
                }
            }
        }
    }

    /// COMMAND GETKEYS.
    private func keys() {
        guard let found = loop.table.find(argument(2)) else { return reply(RespError.invalidCommand) }
        guard found.takes(argumentCount - 2) else { return reply(RespError.invalidArguments) }
        let places = Array(keyPlaces(of: found, at: 2))
        guard !places.isEmpty else { return reply(RespError.noKeys) }
        reply {
            $0.array(places.count)
            for place in places { $0.bulk(argument(place)) }
        }
    }
}

extension RespSpec {
    /// As access lists group the commands.
    var categories: [String] {
        var categories = flags.contains("write") ? ["@write"] : flags.contains("readonly") ? ["@read"] : []
        categories.append(flags.contains("fast") ? "@fast" : "@slow")
        return categories + ["@" + (group == "generic" ? "keyspace" : group)]
    }

    struct Argument {
        var name: String
        var flags: [String]
    }
    var arguments: [Argument] {
        var words: [Argument] = []
        var word = ""
        var depth = 0
        for character in syntax + " " {
            if character == " ", depth == 0 {
                guard !word.isEmpty else { continue }
                var flags: [String] = []
                if word.first == "[" {
                    flags.append("optional")
                    word = String(word.dropFirst().dropLast())
                }
                if word.last == "…" {
                    flags.append("multiple")
                    word.removeLast()
                }
                words.append(Argument(name: word, flags: flags))
                word = ""
            } else {
                if character == "[" { depth += 1 }
                if character == "]" { depth -= 1 }
                word.append(character)
            }
        }
        return words
    }
}
