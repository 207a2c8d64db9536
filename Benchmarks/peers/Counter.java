import org.agrona.DirectBuffer;

/** The state machine of trireme bench (Counter.swift): adds a command's addend to its key's sum, and mixes the sum into a hash. */
final class Counter {
    static final int COMMAND_BYTES = 64;
    static final int KEY_OFFSET = 16;
    static final int ADDEND_OFFSET = 24;
    private static final int ENTRY_BITS = 20;

    /** Pairs of key and sum, with linear probing. The load fills half of it, and has no key 0. */
    private final long[] table = new long[2 << ENTRY_BITS];
    private long hash = 1;
    private long executed;
    /** Keeps the compiler from removing the early loads. */
    private long touched;

    void apply(DirectBuffer commands, int offset, int length) {
        // Java has no prefetch. Loads on which no branch depends overlap their cache misses too.
        for (int at = offset; at < offset + length; at += COMMAND_BYTES) touched += table[home(commands.getLong(at + KEY_OFFSET))];
        for (int at = offset; at < offset + length; at += COMMAND_BYTES) {
            long key = commands.getLong(at + KEY_OFFSET);
            int index = home(key);
            while (table[index] != key && table[index] != 0) index = (index + 2) & (table.length - 1);
            table[index] = key;
            table[index + 1] += commands.getLong(at + ADDEND_OFFSET);
            hash = (hash ^ table[index + 1]) * 0x9E3779B97F4A7C15L;
            hash ^= hash >>> 32;
        }
        executed += length / COMMAND_BYTES;
    }

    long executed() {
        return executed;
    }

    String state() {
        return executed + " commands, hash " + Long.toHexString(hash);
    }

    private static int home(long key) {
        return 2 * (int) ((key * 0xD6E8FEB86659FD93L) >>> (64 - ENTRY_BITS));
    }
}
