import java.nio.ByteBuffer;
import java.util.Random;
import org.agrona.DirectBuffer;
import org.agrona.concurrent.UnsafeBuffer;

/** Commands with the keys and addends of trireme bench (CounterLoad.swift). Every instance yields the same sequence. */
final class CounterLoad {
    private static final long KEYS = 1 << 19;

    private final UnsafeBuffer buffer;
    private long random = 88172645463325252L;

    CounterLoad(int batch) {
        byte[] padding = new byte[batch * Counter.COMMAND_BYTES];
        new Random(1).nextBytes(padding);
        buffer = new UnsafeBuffer(ByteBuffer.allocateDirect(padding.length));
        buffer.putBytes(0, padding);
    }

    /** Returns the next batch, which is valid until the next call. */
    DirectBuffer next() {
        for (int at = 0; at < buffer.capacity(); at += Counter.COMMAND_BYTES) {
            random ^= random << 13;
            random ^= random >>> 7;
            random ^= random << 17;
            buffer.putLong(at + Counter.KEY_OFFSET, (random & (KEYS - 1)) * 0x9E3779B97F4A7C15L | 1);
            buffer.putLong(at + Counter.ADDEND_OFFSET, random);
        }
        return buffer;
    }
}
