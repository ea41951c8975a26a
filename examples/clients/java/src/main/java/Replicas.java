import com.google.protobuf.Any;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.rpc.ErrorInfo;
import dev.weir.v1.RegistryServiceGrpc;
import dev.weir.v1.RegistryServiceGrpc.RegistryServiceBlockingStub;
import io.grpc.ManagedChannel;
import io.grpc.ManagedChannelBuilder;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import io.grpc.protobuf.StatusProto;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;

/** Calls one replica at a time, and moves to the next replica after a failure. It is for one thread. */
final class Replicas implements AutoCloseable {
    /** A name with several addresses must not always lead to the same replica. */
    private static final Map<String, ?> SHUFFLE =
        Map.of("loadBalancingConfig", List.of(Map.of("pick_first", Map.of("shuffleAddressList", true))));

    private final List<String> addresses;
    private final Function<String, ManagedChannelBuilder<?>> connect;
    private volatile int current;
    private ManagedChannel channel;

    Replicas(List<String> addresses, Function<String, ManagedChannelBuilder<?>> connect, int first) {
        this.addresses = addresses;
        this.connect = connect;
        current = first;
    }

    /** Returns a connection for another thread, which starts at the same replica. */
    Replicas copy() {
        return new Replicas(addresses, connect, current);
    }

    /** One name can stand for several replicas, so a round has at least three attempts. */
    int size() {
        return Math.max(3, addresses.size());
    }

    boolean isNewRound() {
        return current == 0;
    }

    /** The timeout leaves time to try three replicas within the lease of 15 s. */
    <T> T call(Function<RegistryServiceBlockingStub, T> method) {
        try {
            String address = addresses.get(current % addresses.size()).trim();
            if (channel == null) channel = connect.apply(address).defaultServiceConfig(SHUFFLE).build();
            return method.apply(RegistryServiceGrpc.newBlockingStub(channel).withDeadlineAfter(3, TimeUnit.SECONDS));
        } catch (RuntimeException error) {
            moveOn();
            if (error instanceof StatusRuntimeException failure) throw failure;
            throw Status.UNAVAILABLE.withDescription(error.toString()).asRuntimeException();
        }
    }

    void moveOn() {
        close();
        current = (current + 1) % size();
    }

    @Override
    public void close() {
        if (channel != null) channel.shutdownNow();
        channel = null;
    }

    /** Returns Weir's reason for an error, such as SUPERSEDED, or else the name of the status code. */
    static String reasonOf(StatusRuntimeException error) {
        com.google.rpc.Status status = StatusProto.fromThrowable(error);
        for (Any detail : status == null ? List.<Any>of() : status.getDetailsList()) {
            try {
                if (detail.is(ErrorInfo.class)) return detail.unpack(ErrorInfo.class).getReason();
            } catch (InvalidProtocolBufferException damaged) {
                break;
            }
        }
        return error.getStatus().getCode().name();
    }
}
