import io.aeron.Aeron;
import io.aeron.AeronVersion;
import io.aeron.cluster.client.AeronCluster;
import io.aeron.driver.Configuration;
import io.aeron.driver.MediaDriver;
import io.aeron.driver.ThreadingMode;
import io.aeron.logbuffer.Header;
import java.util.Arrays;
import java.util.Locale;
import org.agrona.DirectBuffer;
import org.agrona.collections.LongArrayList;
import org.agrona.collections.LongArrayQueue;
import org.agrona.concurrent.AgentInvoker;
import org.agrona.concurrent.IdleStrategy;

/**
 * Sends the counter's load to an Aeron Cluster over UDP, and prints the figures as JSON. Its one thread also runs its media driver.
 * Arguments: BATCH WINDOW MESSAGES/S|0 WARMUP SECONDS, or --version. Times are in nanoseconds.
 */
final class AeronClient {
    private static final long SECOND = 1_000_000_000;

    private final int batch;
    private final int window;
    private final CounterLoad load;
    private final AgentInvoker driver;
    private final AeronCluster cluster;
    private final IdleStrategy idle = Configuration.sharedIdleStrategy(null);
    /** When each message in flight was due. */
    private final LongArrayQueue inFlight = new LongArrayQueue();
    private final LongArrayList latencies = new LongArrayList();
    private long sent;
    private long acknowledged;
    private long end;

    public static void main(String[] arguments) {
        if (arguments[0].equals("--version")) {
            System.out.println(AeronVersion.VERSION);
            return;
        }
        AeronClient client = new AeronClient(Integer.parseInt(arguments[0]), Integer.parseInt(arguments[1]));
        long rate = Long.parseLong(arguments[2]);
        long warmup = (long) (Double.parseDouble(arguments[3]) * SECOND);
        long duration = (long) (Double.parseDouble(arguments[4]) * SECOND);
        long interval = rate > 0 ? SECOND / rate : 0;
        // A low rate alone would not get the code compiled, and a branch that is first taken later would have it compiled again.
        // So the warm-up is many short measurements, and every other one of its first part is at full load.
        for (int step = 0; step < 20; step++) client.run(step < 14 && step % 2 == 0 ? 0 : interval, warmup / 20);
        client.run(interval, duration);
        client.report(duration);
    }

    private AeronClient(int batch, int window) {
        this.batch = batch;
        this.window = window;
        load = new CounterLoad(batch);
        driver = MediaDriver.launch(new MediaDriver.Context().threadingMode(ThreadingMode.INVOKER)).sharedAgentInvoker();
        driver.invoke();
        Aeron aeron = Aeron.connect(new Aeron.Context().useConductorAgentInvoker(true).driverAgentInvoker(driver));
        cluster = AeronCluster.connect(new AeronCluster.Context().aeron(aeron).agentInvoker(driver).egressListener(this::onReply));
    }

    /** An interval of 0 is a closed loop. */
    private void run(long interval, long duration) {
        long due = System.nanoTime();
        end = due + duration;
        latencies.clear();
        for (long now = due; now < end; now = System.nanoTime()) {
            boolean sends = now >= due && inFlight.size() < window;
            if (sends) {
                send(load.next(), batch, interval > 0 ? due : now);
                due += interval;
            }
            idle.idle(poll() + (sends ? 1 : 0));
        }
        drain();
    }

    private void send(DirectBuffer commands, int count, long due) {
        while (cluster.offer(commands, 0, count * Counter.COMMAND_BYTES) < 0) idle.idle(poll());
        inFlight.addLong(due);
        sent += count;
    }

    private void drain() {
        while (!inFlight.isEmpty()) idle.idle(poll());
    }

    private int poll() {
        if (System.nanoTime() > end + 30 * SECOND) throw new IllegalStateException("the cluster has stopped answering");
        return driver.invoke() + cluster.context().aeron().conductorAgentInvoker().invoke() + cluster.pollEgress();
    }

    private void onReply(long session, long time, DirectBuffer reply, int offset, int length, Header header) {
        long now = System.nanoTime();
        long due = inFlight.removeLong();
        acknowledged = Math.min(acknowledged + batch, sent);
        if (reply.getLong(offset) != acknowledged) {
            // Aeron would catch an exception and go on.
            System.err.println("a reply counts " + reply.getLong(offset) + " commands instead of " + acknowledged);
            Runtime.getRuntime().halt(1);
        }
        if (now < end) latencies.addLong(now - due);
    }

    /** Has the members print their states, and prints the figures with the state that they must have. */
    private void report(long duration) {
        if (latencies.isEmpty()) throw new IllegalStateException("no command was acknowledged during the measurement");
        send(load.next(), 0, end);
        drain();
        Counter expected = new Counter();
        CounterLoad replay = new CounterLoad(batch);
        while (expected.executed() < acknowledged) expected.apply(replay.next(), 0, batch * Counter.COMMAND_BYTES);
        long[] sorted = latencies.toLongArray();
        Arrays.sort(sorted);
        System.out.printf(Locale.ROOT, "{\"rate\": %.1f, \"p50\": %.1f, \"p99\": %.1f, \"state\": \"%s\"}%n",
                (double) sorted.length * batch * SECOND / duration, sorted[sorted.length / 2] / 1e3,
                sorted[(int) (sorted.length * 0.99)] / 1e3, expected.state());
    }
}
