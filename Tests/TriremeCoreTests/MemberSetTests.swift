// Sets of members with gaps, which no cluster has yet, so that no other test meets them.
import Testing
import TriremeCore

@Suite struct MemberSetTests {
    @Test(arguments: [[], [0], [14], [0, 1, 2], [1, 4, 9, 14], Array(0..<15)])
    func everyOrderGivesEachMemberOnce(_ members: [Int]) {
        let set = MemberSet(members)
        #expect(set.map(\.index) == members)
        for start in 0..<Limits.members {
            let forwards = members.filter { $0 > start } + members.filter { $0 <= start }
            let backwards = members.filter { $0 >= start } + members.filter { $0 < start }
            #expect(set.circle(after: ReplicaID(start)).map(\.index) == forwards)
            #expect(set.circle(before: ReplicaID(start)).map(\.index) == Array(backwards.reversed()))
        }
    }

    @Test func theClusterFileFoundsTheMembership() throws {
        let three = ActiveMembership(founding: try .standard(members: 3), me: ReplicaID(1))
        #expect(three.all.members == [0, 1, 2])
        #expect(three.others.members == [0, 2])
        #expect(three.width == 3 && !three.isAlone)
        #expect(ActiveMembership(founding: try .standard(members: 1), me: ReplicaID(0)).isAlone)
    }
}
