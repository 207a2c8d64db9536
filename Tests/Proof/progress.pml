/* Do a Q1 and a Q2 with sound links decide a slot and get its batch, whatever the other links lose? See protocol.md, section 4, faulty links.

   The members below SOUND have sound links to each other. Any other link passes or loses each message as it likes. Rounds are classic.
   The first HASTY ballots may end at any moment. A later one ends only when the sound links have nothing left to deliver.
   Each member has one batch, and an entry is the bit of that batch. Each process stands for the link from member `from` to member `to`. */
#define BIT(member) (1 << (member))
#define SIZE(set) (((set) & 1) + ((set) >> 1 & 1) + ((set) >> 2 & 1) + ((set) >> 3 & 1) + ((set) >> 4 & 1))
#define EACH(i) for (i : 0 .. N - 1)
/* Each faulty member may fail once as the sequencer. The next sound one has to succeed. */
#define ENOUGH (HASTY + N - SOUND + 1)

byte holds[N], voted_in[N], voted_for[N], knows[N], failed;
/* The present ballot. */
byte ballot, owner, proposal, promised, told_decided, voters;
bool is_quiet;  /* The faulty links lose all that is left of this ballot. */
hidden byte i, backed, highest, lacking;

#define passes (from == to || from < SOUND && to < SOUND || !is_quiet)
#define is_backed(i) (i < N && (promised & BIT(i)) && !(told_decided & BIT(i)) && !(voted_for[i % N] & ~holds[owner]))
#define BACKED (is_backed(0) | is_backed(1) << 1 | is_backed(2) << 2 | is_backed(3) << 3 | is_backed(4) << 4)
#define is_wary (ballot > 1 && RULE(wary_candidate))
/* A member asks for the batch of a decided entry or of the proposal. A candidate also asks for those that the promises name. */
#define wanted (knows[to] | proposal | (to == owner && (promised & BIT(from)) -> voted_for[from] : 0))

inline pick(counted) {
    backed = counted; proposal = BIT(owner); highest = 0;
    EACH(i) {
        if
        :: (backed & BIT(i)) && voted_in[i] > highest -> highest = voted_in[i]; proposal = voted_for[i]
        :: else
        fi
    }
    promised = 0; told_decided = 0
}

proctype Link(byte from, to) {
end: do
    :: d_step {
        passes && to == owner && !proposal && !(promised & BIT(from)) ->
        promised = promised | BIT(from); told_decided = told_decided | (knows[from] -> BIT(from) : 0)
    }
    :: d_step { to == owner && from == to && !is_wary && SIZE(promised) >= Q1 && !told_decided -> pick(promised) }
    :: d_step { to == owner && from == to && is_wary && SIZE(BACKED) >= Q1 -> pick(BACKED) }
    :: d_step { passes && (wanted & holds[from] & ~holds[to]) -> holds[to] = holds[to] | wanted & holds[from] }
    :: d_step {
        passes && from == owner && proposal && voted_in[to] < ballot && (holds[to] & proposal || !RULE(possession)) ->
        voted_in[to] = ballot; voted_for[to] = proposal
    }
    :: d_step { passes && to == owner && voted_in[from] == ballot && !(voters & BIT(from)) -> voters = voters | BIT(from) }
    :: d_step { to == owner && from == to && !knows[to] && SIZE(voters) >= Q2 -> knows[to] = proposal }
    :: d_step { passes && knows[from] && !knows[to] -> knows[to] = knows[from] }
    od
}

inline elect() {
    select (owner : 0 .. N - 1);
    if
    :: (failed & BIT(owner)) && RULE(failed_sequencer_ranks_last) -> owner = 0
    :: else
    fi;
    ballot++;
    assert(ballot <= ENOUGH);
    proposal = 0; promised = 0; told_decided = 0; voters = 0; is_quiet = false
}

init {
    byte link;
    atomic {
        for (link : 0 .. N * N - 1) { holds[link % N] = BIT(link % N); run Link(link / N, link % N) }
        elect()
    }
    do
    :: d_step { !is_quiet -> is_quiet = true }
    :: atomic { ballot <= HASTY -> elect() }
    :: atomic {
        timeout ->
        d_step { lacking = false; for (i : 0 .. SOUND - 1) { lacking = lacking || !(knows[i] & holds[i]) }; link = lacking }
        if
        :: link -> failed = failed | (owner < SOUND -> 0 : BIT(owner)); elect()
        :: else -> break
        fi
    }
    od
}
