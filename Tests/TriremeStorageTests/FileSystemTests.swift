// Which file system a data directory would lie on, before it exists.
import Glibc
import Testing
import TriremeStorage

/// A file system in memory that practically every Linux has.
let memory = "/dev/shm"

@Suite struct FileSystemTests {
    @Test func anAbsentDirectoryIsJudgedByItsNearestParent() {
        let directory = TemporaryDirectory()
        #expect(FileSystem.existing("\(directory.path)/a/b/c/") == directory.path)
        #expect(FileSystem.existing(directory.path) == directory.path)
        #expect(FileSystem.existing("/nobody/has/this") == "/")
        #expect(FileSystem.existing("nobody/has/this") == ".")
        #expect(FileSystem.existing("") == ".")
    }

    @Test(.enabled(if: FileSystem.inMemory(beneath: memory) != nil, "/dev/shm does not lie in memory here"))
    func aLogInMemoryIsFoundAlsoBehindALink() {
        let directory = TemporaryDirectory()
        #expect(FileSystem.inMemory(beneath: "\(memory)/trireme/none") == "tmpfs")
        #expect(FileSystem.inMemory(beneath: directory.path) == nil)
        #expect(symlink(memory, "\(directory.path)/log") == 0)
        #expect(FileSystem.inMemory(beneath: directory.path) == "tmpfs")
    }

    /// The test above links to /dev/shm, where other programs have their files.
    @Test func aTemporaryDirectoryLeavesWhatItsLinksPointTo() {
        let other = TemporaryDirectory()
        #expect(mkdir("\(other.path)/kept", 0o700) == 0)
        do {
            let directory = TemporaryDirectory()
            #expect(symlink(other.path, "\(directory.path)/log") == 0)
            extendLifetime(directory)
        }
        #expect(access("\(other.path)/kept", F_OK) == 0)
        extendLifetime(other)
    }
}
