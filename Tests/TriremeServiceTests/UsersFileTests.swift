// The users file, and the check of secrets against it. Tests/EndToEnd/access.sh has the certificates.
import Foundation
import Testing
import Trireme
import TriremeAccess

final class UsersFileTests {
    private let path: String = NSTemporaryDirectory() + "/trireme-users-\(UUID())"
    deinit { unlink(path) }

    private func add(_ name: String, _ secret: String, _ permission: Permission = .read, rounds: UInt32 = 0) throws {
        let hash = SecretHash(of: Array(secret.utf8), rounds: rounds)
        try UsersFile.add(.init(name: name, permission: permission, hash: hash), to: path, replacing: true)
    }
    private func user(_ access: Access, _ name: String, _ secret: String) async -> User? {
        let verdict = await withCheckedContinuation { (done: CheckedContinuation<Access.Verdict, Never>) in
            let found = access.check(name: Array(name.utf8), secret: Array(secret.utf8)) { done.resume(returning: $0) }
            if let found { done.resume(returning: found) }
        }
        guard case .admitted(let user) = verdict else { return nil }
        return user
    }
    private func verdictAtOnce(_ access: Access, _ name: String, _ secret: String) -> Access.Verdict? {
        access.check(name: Array(name.utf8), secret: Array(secret.utf8)) { _ in }
    }

    @Test(arguments: [0, 50] as [UInt32]) func onlyTheRightSecretGetsIn(rounds: UInt32) async throws {
        try add("ada", "first secret", .write, rounds: rounds)
        try add("bob", "second secret")
        #expect(try !String(contentsOfFile: path, encoding: .utf8).contains(" secret"))
        let access = try Access(usersFile: path, tls: nil)
        for _ in 0..<2 {
            for (name, secret) in [
                ("ada", "second secret"), ("ada", ""), ("bob", "first secret"), ("eve", "first secret"),
            ] {
                #expect(await user(access, name, secret) == nil)
            }
            #expect(await user(access, "ada", "first secret")?.permission == .write)
        }
    }

    @Test func wrongSecretsDoNotDelayKnownOnes() async throws {
        try add("ada", "chosen", rounds: 50)
        try add("bob", "generated")
        let access = try Access(usersFile: path, tls: nil)
        let (ada, bob) = (try #require(await user(access, "ada", "chosen")), await user(access, "bob", "generated"))
        #expect(access.reload().isEmpty)
        // The first check keeps the worker until the end of the test.
        let end = DispatchSemaphore(value: 0)
        defer { end.signal() }
        await withCheckedContinuation { isHeld in
            _ = access.check(name: [], secret: []) { _ in
                isHeld.resume()
                end.wait()
            }
        }
        // Every refusal takes the slow hash, whatever the name. Equal attempts share one.
        for name in ["ada", "bob", "eve"] { for _ in 0..<100 { #expect(verdictAtOnce(access, name, "wrong") == nil) } }
        #expect((0..<100).count { verdictAtOnce(access, "ada", "\($0)") == nil } == 13)
        #expect(verdictAtOnce(access, "ada", "another") == .busy)
        #expect(verdictAtOnce(access, "ada", "chosen") == .admitted(ada))
        #expect(verdictAtOnce(access, "bob", "generated") == bob.map(Access.Verdict.admitted))
    }

    @Test func aReloadAppliesChangesAndSurvivesABrokenFile() async throws {
        let names = ["kept", "removed", "renewed", "demoted"]
        for name in names { try add(name, "old", .write, rounds: 2) }
        let access = try Access(usersFile: path, tls: nil)
        var users: [User] = []
        for name in names { users.append(try #require(await user(access, name, "old"))) }
        try UsersFile.remove("removed", from: path)
        try add("renewed", "new", .write, rounds: 2)
        let text = try String(contentsOfFile: path, encoding: .utf8).replacing("demoted write", with: "demoted read")
        for (saved, errors) in [(text.replacing("\n", with: "\r\n"), 0), ("", 1), (text + "eve read hunter2", 1)] {
            try saved.write(toFile: path, atomically: false, encoding: .utf16)
            chmod(path, 0o600)
            let messages = access.reload().map(\.message)
            #expect(messages.count == errors && !messages.joined().contains("hunter2"))
            #expect(users.map(access.isCurrent) == [true, false, false, false])
            #expect(await user(access, "renewed", "old") == nil)
            #expect(await user(access, "demoted", "old")?.permission == .read)
        }
    }
}
