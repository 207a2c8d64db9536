/* Do the two questions of protocol.md, section 9, achieve what the step `readmit` of specification.py demands?

   Three members with majorities, one slot, and one prepare at most. Any two votes decide, whatever their ballots, which only adds cases.
   A vote or a prepare may arrive at any later time, or never. A question and its answer are one step. One disk is lost at a time.
   It also holds if the second question does not wait for all, or a readmitted member closes nobody. So it does not check those two rules.
   Each process stands for what member `me` does about member `other`. */
#define N 3
#define LAST (1 + LOSSES + RESTARTS)
#define third (3 - me - other)
#define EACH(i) for (i : 0 .. N - 1)

typedef Status { bool is_sent; bool is_void; byte latest[N] }
typedef Member {
    byte incarnation = 1;
    bool is_forgetful;
    /* On its disk. */
    bool has_promised, has_voted, has_noted;
    byte closed[N] = 1;
    /* In its memory. A vote goes by the incarnation that has told it: in a status, or in a promise to this candidate. */
    bool knows;
    byte latest[N] = 1, heard[N], held[N];
    /* Its readmission: the incarnations that have answered the first question, and what the second has brought. */
    byte closer[N];
    bool has_told[N], must_know, must_promise;
    /* Messages and history. */
    Status status[LAST + 1];
    bool has_answered, is_decider
}
Member at[N];
byte losses, restarts, prepared_by;  /* Member 0 owns the ballot. */
bool is_candidate, is_decided;
hidden byte i;

inline learn(who, start) {
    if
    :: who != me && start > at[me].latest[who] -> at[me].latest[who] = start; at[me].heard[who] = 0
    :: else
    fi
}

inline forget_answers() {
    EACH(i) { at[me].closer[i] = 0; at[me].has_told[i] = false }
    at[me].must_know = false; at[me].must_promise = false
}

inline start_again() {
    at[me].incarnation++;
    at[me].knows = at[me].has_noted;
    EACH(i) { at[me].latest[i] = (RULE(closing_is_durable) -> at[me].closed[i] : 1); at[me].heard[i] = 0; at[me].held[i] = 0 }
    forget_answers()
}

inline count(voter, start) {
    assert(!at[voter].status[start].is_void);
    at[voter].is_decider = at[voter].is_decider || !is_decided
}

inline know() { EACH(i) { at[me].heard[i] = 0; at[me].held[i] = 0 }; at[me].knows = true; is_decided = true }
inline decide(a, start_a, b, start_b) { count(a, start_a); count(b, start_b); know() }

#define arrives(start) (start <= LAST && at[other].status[start].is_sent && start >= at[me].latest[other])
inline take_status(start) {
    learn(other, start);
    i = (RULE(status_names_incarnations) -> at[other].status[start].latest[third] : 0);
    learn(third, i);
    at[me].heard[other] = start
}
#define TAKE_VOTES(start) \
    :: d_step { !at[me].knows && arrives(start) -> take_status(start) } \
    :: d_step { !at[me].knows && me == 0 && prepared_by == at[0].incarnation && is_candidate && arrives(start) -> at[me].held[other] = start }

proctype Pair(byte me, other) {
end: do
    :: d_step { PREPARES && me == 0 && !prepared_by && !at[me].is_forgetful -> at[me].has_promised = true; prepared_by = at[me].incarnation; is_candidate = true }
    :: d_step {
        other == 0 && prepared_by && !at[me].is_forgetful && (prepared_by >= at[me].latest[0] || !RULE(prepare_names_incarnation)) ->
        at[me].has_promised = true; at[me].has_answered = true; at[0].has_answered = true;
        assert(at[0].has_promised || at[0].is_forgetful)
    }
    :: d_step {
        !at[me].is_forgetful && !at[me].has_noted && !at[me].status[at[me].incarnation].is_sent ->
        at[me].has_voted = true;
        EACH(i) { at[me].status[at[me].incarnation].latest[i] = at[me].latest[i] }
        at[me].status[at[me].incarnation].is_sent = true
    }
    TAKE_VOTES(1) TAKE_VOTES(2) TAKE_VOTES(3) TAKE_VOTES(LAST)
    :: d_step { at[me].has_voted && at[me].heard[other] -> decide(me, at[me].incarnation, other, at[me].heard[other]) }
    :: d_step { at[me].has_voted && at[me].held[other] -> decide(me, at[me].incarnation, other, at[me].held[other]) }
    :: d_step { at[me].heard[third] && at[me].heard[other] -> decide(third, at[me].heard[third], other, at[me].heard[other]) }
    :: d_step { at[me].held[third] && at[me].held[other] -> decide(third, at[me].held[third], other, at[me].held[other]) }
    :: d_step { is_decided && at[me].must_know -> know() }

    :: d_step { restarts < RESTARTS -> restarts++; start_again() }
    :: d_step {
        /* Without a prepare, all members are alike until the first loss. */
        losses < LOSSES && (PREPARES || losses || me == 0) && !at[other].is_forgetful && !at[third].is_forgetful -> losses++;
        EACH(i) { at[me].closed[i] = 1 }
        at[me].is_forgetful = true; at[me].has_promised = false; at[me].has_voted = false; at[me].has_noted = false;
        start_again()
    }

    /* The first question, as the member `me` takes it. */
    :: d_step {
        at[other].is_forgetful && !at[other].closer[me] ->
        learn(other, at[other].incarnation);
        at[me].closed[other] = at[other].incarnation;
        at[other].closer[me] = at[me].incarnation;
        if
        :: me == 0 && RULE(candidate_gives_up) -> at[me].held[other] = 0; at[me].held[third] = 0; is_candidate = false
        :: else
        fi
    }
    /* The second, as `me` asks it. */
    :: d_step {
        at[me].closer[other] && at[me].closer[third] && !at[me].has_told[other] ->
        learn(other, at[other].incarnation);
        at[me].has_told[other] = true;
        at[me].must_know = at[me].must_know || RULE(tells_votes) && at[other].has_voted || RULE(tells_commit_index) && at[other].knows;
        at[me].must_promise = at[me].must_promise || at[other].has_promised;
        if
        :: at[me].closer[other] != at[other].incarnation -> forget_answers()
        :: else
        fi
    }
    :: d_step {
        at[me].has_told[other] && (at[me].has_told[third] || !RULE(all_answer)) && (at[me].knows || !at[me].must_know) ->
        at[me].is_forgetful = false;
        at[me].has_noted = at[me].must_know;
        at[me].has_promised = at[me].must_promise && RULE(above_promises);
        assert(at[me].has_noted || !at[me].is_decider);
        assert(at[me].has_promised || !at[me].has_answered);
        for (i : 1 .. at[me].incarnation - 1) { at[me].status[i].is_void = at[me].status[i].is_void || !at[me].has_noted }
        EACH(i) { at[me].closed[i] = at[me].latest[i] }
        forget_answers()
    }
    od
}

init { atomic { run Pair(0, 1); run Pair(0, 2); run Pair(1, 0); run Pair(1, 2); run Pair(2, 0); run Pair(2, 1) } }
