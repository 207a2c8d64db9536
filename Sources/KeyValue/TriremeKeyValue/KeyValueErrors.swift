// Errors that the state machine answers with. Where Redis has the same error, these are its words, since clients compare them.

package enum KeyValueError {
    static let malformed: StaticString = "-ERR malformed command\r\n"
    static let tooNew: StaticString =
        "-ERR not executed: this command needs every member to have run a program that knows it; 'trireme status' shows which member is silent or runs an earlier program\r\n"
    static let wrongType: StaticString = "-WRONGTYPE Operation against a key holding the wrong kind of value\r\n"
    static let notAnInteger: StaticString = "-ERR value is not an integer or out of range\r\n"
    static let overflow: StaticString = "-ERR increment or decrement would overflow\r\n"
    static let notADecimal: StaticString = "-ERR value is not a valid float\r\n"
    static let decimalOverflow: StaticString = "-ERR increment would produce NaN or Infinity\r\n"
    static let fieldNotAnInteger: StaticString = "-ERR hash value is not an integer\r\n"
    static let fieldNotADecimal: StaticString = "-ERR hash value is not a float\r\n"
    package static let movedDuringScan: StaticString =
        "-ERR ranges have moved between shards since this SCAN began, so it could miss keys: begin again with cursor 0 at every shard\r\n"
    static let noSuchKey: StaticString = "-ERR no such key\r\n"
    static let outOfMemory: StaticString = "-OOM command not allowed when used memory > 'maxmemory'.\r\n"
}
