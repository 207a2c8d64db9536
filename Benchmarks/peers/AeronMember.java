import io.aeron.ExclusivePublication;
import io.aeron.Image;
import io.aeron.cluster.ClusteredMediaDriver;
import io.aeron.cluster.codecs.CloseReason;
import io.aeron.cluster.service.ClientSession;
import io.aeron.cluster.service.Cluster;
import io.aeron.cluster.service.ClusteredService;
import io.aeron.cluster.service.ClusteredServiceContainer;
import io.aeron.logbuffer.Header;
import java.util.concurrent.TimeUnit;
import org.agrona.DirectBuffer;
import org.agrona.concurrent.UnsafeBuffer;

/** A member of an Aeron Cluster that runs the counter until it is killed. aeron.py configures it through system properties. */
final class AeronMember implements ClusteredService {
    private final Counter counter = new Counter();
    private final UnsafeBuffer reply = new UnsafeBuffer(new byte[Long.BYTES]);
    private Cluster cluster;

    public static void main(String[] arguments) {
        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> {
            error.printStackTrace();
            Runtime.getRuntime().halt(1);
        });
        ClusteredMediaDriver.launch();
        ClusteredServiceContainer.launch(new ClusteredServiceContainer.Context().clusteredService(new AeronMember()));
    }

    @Override
    public void onStart(Cluster cluster, Image snapshot) {
        this.cluster = cluster;
    }

    /** Answers a batch with the number of commands so far. An empty one asks every member to print its state. */
    @Override
    public void onSessionMessage(ClientSession session, long time, DirectBuffer buffer, int offset, int length, Header header) {
        if (length == 0) System.out.println(counter.state());
        counter.apply(buffer, offset, length);
        reply.putLong(0, counter.executed());
        cluster.idleStrategy().reset();
        while (session.offer(reply, 0, Long.BYTES) < 0) cluster.idleStrategy().idle();
    }

    @Override
    public void onNewLeadershipTermEvent(
            long term, long position, long time, long termPosition, int leader, int logSession, TimeUnit unit, int version) {
        System.out.println("leader " + leader);
    }

    @Override
    public void onSessionOpen(ClientSession session, long time) {}

    @Override
    public void onSessionClose(ClientSession session, long time, CloseReason reason) {}

    @Override
    public void onTimerEvent(long id, long time) {}

    @Override
    public void onTakeSnapshot(ExclusivePublication publication) {}

    @Override
    public void onRoleChange(Cluster.Role role) {}

    @Override
    public void onTerminate(Cluster cluster) {}
}
