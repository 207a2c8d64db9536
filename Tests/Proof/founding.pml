/* A founding of three members, whose processes restart and whose disks are lost (protocol.md §9, founding).
 *
 * The specification begins with one history, in which each member has one vote. This model shows that a founding gives just that.
 * A message stays for ever once it is sent, and may arrive at any time. Storing is one step, since messages tell only what is stored. */
#define N 3
#define IDS (LOSSES + 2)
#define NONCES (LOSSES + RESTARTS + 1)
#define mask(m) (1 << (m))

mtype = { blank, pledged, founder, joiner };
mtype stage[N] = blank;
byte id[N], nonce[N], drawn, losses, restarts;

/* The messages, by history: member 0's offers with the nonce that each echoes, the pledges, and whether a member has spoken in it. */
byte offers[IDS * NONCES], pledges[IDS];
bool spoken[IDS];

/* For the checks alone, by history: who has got a founder's vote, and whose disk has held another history ever since this one was drawn. */
byte voters[IDS], holders[IDS];
byte k;

#define isNew(m) (stage[m] == blank || stage[m] == pledged)
#define isOffered(h, m) (offers[h * NONCES + nonce[m]] & mask(m) || !RULE(fresh_offer) && offers[h * NONCES] & mask(m))

inline vote(m) {
    assert(!(voters[id[m]] & mask(m)));
    voters[id[m]] = voters[id[m]] | mask(m);
    stage[m] = founder;
    spoken[id[m]] = true
}

active proctype world() {
    byte m, h;
    end: do
    :: atomic {
        select(m: 0 .. N - 1);
        select(h: 1 .. IDS - 1);
        if
        :: m == 0 && stage[0] == blank ->
            drawn++;
            id[0] = drawn;
            stage[0] = pledged;
            holders[drawn] = (isNew(1) -> 0 : mask(1)) | (isNew(2) -> 0 : mask(2))
        :: m > 0 && stage[0] == pledged -> offers[id[0] * NONCES + nonce[m]] = offers[id[0] * NONCES + nonce[m]] | mask(m)
        :: m > 0 && (isNew(m) || !RULE(only_new_pledge)) && isOffered(h, m) ->
            stage[m] = pledged;
            id[m] = h;
            pledges[h] = pledges[h] | mask(m)
        :: m == 0 && stage[0] == pledged && (pledges[id[0]] == (mask(1) | mask(2)) || !RULE(all_pledge) && pledges[id[0]] != 0) ->
            assert(holders[id[0]] == 0);
            vote(0)
        :: isNew(m) && spoken[h] ->
            if
            :: stage[m] == pledged && id[m] == h || !RULE(others_join) -> id[m] = h; vote(m)
            :: else -> stage[m] = joiner; id[m] = h
            fi
        :: restarts < RESTARTS -> restarts++; nonce[m]++
        :: losses < LOSSES ->
            losses++;
            nonce[m]++;
            stage[m] = blank;
            id[m] = 0;
            for (k: 0 .. IDS - 1) { holders[k] = holders[k] & ~mask(m) }
        :: skip
        fi;
        m = 0; h = 0; k = 0
    }
    od
}
