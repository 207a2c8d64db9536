// What hosts with different keys make of each other's datagrams and connections.
import Foundation
import Testing
import TriremeShards

@Suite struct HostCipherTests {
    /// - Parameter secrets: each number stands for one secret.
    private func cipher(_ secrets: [Int], _ mode: Configuration.Encryption = .require) throws -> HostCipher {
        var file = Configuration(hosts: 1, shards: [[0]])
        let path = NSTemporaryDirectory() + "trireme-test-\(UUID().uuidString)"
        let text = secrets.map { "\($0 % 2 + 1) aes-256-gcm \(String(repeating: "\($0)", count: 64))\n" }.joined()
        #expect(
            FileManager.default.createFile(
                atPath: path, contents: Data(text.utf8), attributes: [.posixPermissions: 0o600]))
        defer { unlink(path) }
        (file.keyFile, file.encryption) = (path, mode)
        return try HostCipher(file)
    }
    private func passes(from sender: HostCipher, to receiver: HostCipher) -> Bool {
        sender.wrap([1, 2, 3]).contains { receiver.unwrap($0)?.message == [1, 2, 3] }
    }
    private func connects(_ client: HostCipher, to server: HostCipher) throws -> Bool {
        let ends = [try #require(client.session(isServer: false)), try #require(server.session(isServer: true))]
        var buffer = [UInt8](repeating: 0, count: 4_096)
        for turn in 0..<8 {
            if turn % 2 == 0, (try? ends[0].write([7] as [UInt8], count: 1)) == nil { return false }
            let count = ends[turn % 2].takeEncrypted(to: &buffer, capacity: 4_096)
            ends[1 - turn % 2].received(buffer, count: count)
            if (try? ends[1 - turn % 2].read(to: &buffer, capacity: 1)) == 1 { return buffer[0] == 7 }
        }
        return false
    }

    @Test(arguments: [
        ([1], [1], true), ([1, 2], [2], true), ([2], [1, 2], true), ([1], [2], false), ([1], [3], false),
    ])
    func oneCommonSecretIsNeeded(first: [Int], second: [Int], isAdmitted: Bool) throws {
        #expect(passes(from: try cipher(first), to: try cipher(second)) == isAdmitted)
        #expect(try connects(cipher(first), to: cipher(second)) == isAdmitted)
    }

    @Test func eachStepTowardsEncryptionKeepsTheHostsTogether() throws {
        let all = try [Configuration.Encryption.off, .accept, .require].map { try cipher([1], $0) }
        #expect(
            all.map { sender in all.map { passes(from: sender, to: $0) } } == [
                [true, true, false], [true, true, true], [false, true, true],
            ])
    }

    @Test func aChangedOrShortDatagramIsRefused() throws {
        let cipher = try cipher([1])
        let datagram = cipher.wrap([1, 2, 3])[0]
        for place in datagram.indices {
            var changed = datagram
            changed[place] ^= 1
            #expect(cipher.unwrap(changed) == nil && cipher.unwrap(Array(datagram[..<place])) == nil)
        }
    }
}
