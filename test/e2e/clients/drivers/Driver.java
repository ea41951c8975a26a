import dev.weir.v1.*;
import io.grpc.Grpc;
import io.grpc.InsecureChannelCredentials;
import java.util.List;
import java.util.Scanner;

/** See library.ts. */
public final class Driver {
    public static void main(String[] args) throws InterruptedException {
        Registration registration = new Registration(
            List.of(System.getenv("WEIR_CONTROL_PLANE").split(",")),
            address -> Grpc.newChannelBuilder(address, InsecureChannelCredentials.create()),
            Instance.newBuilder().setNamespace(args[0]).setService(args[1]).setId(args[2])
                .setAddress(Address.newBuilder().setIp("127.0.0.1"))
                .addPorts(Port.newBuilder().setPort(Integer.parseInt(args[3]))));
        Runtime.getRuntime().addShutdownHook(new Thread(() -> {
            try {
                registration.close();
            } catch (InterruptedException interrupted) {
                Thread.currentThread().interrupt();
            }
        }));
        System.out.println("registered");
        for (Scanner lines = new Scanner(System.in); lines.hasNextLine(); ) {
            registration.setHealthy(lines.nextLine().equals("healthy"));
        }
        // The end of the input must not stop the instance, because a test may give the driver no input.
        Thread.currentThread().join();
    }
}
