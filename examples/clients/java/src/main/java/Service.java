import com.sun.net.httpserver.HttpServer;
import dev.weir.v1.*;
import io.grpc.Grpc;
import io.grpc.InsecureChannelCredentials;
import java.net.InetSocketAddress;
import java.util.List;

/** An HTTP service that registers itself with Weir, and leaves on SIGTERM without losing a request. */
public final class Service {
    public static void main(String[] args) throws Exception {
        int port = Integer.parseInt(System.getenv().getOrDefault("PORT", "8080"));
        HttpServer server = HttpServer.create(new InetSocketAddress(port), 0);
        server.createContext("/", exchange -> {
            byte[] greetings = "greetings from Java\n".getBytes();
            exchange.sendResponseHeaders(200, greetings.length);
            exchange.getResponseBody().write(greetings);
            exchange.close();
        });
        server.start();

        String controlPlane = System.getenv().getOrDefault("WEIR_CONTROL_PLANE", "127.0.0.1:7400");
        String ip = System.getenv().getOrDefault("ADDRESS", "127.0.0.1");
        Registration registration = new Registration(
            List.of(controlPlane.split(",")),
            address -> Grpc.newChannelBuilder(address, InsecureChannelCredentials.create()),
            Instance.newBuilder()
                .setService("greetings")
                .setId(ip + ":" + port)
                .setAddress(Address.newBuilder().setIp(ip))
                .addPorts(Port.newBuilder().setPort(port)));
        Runtime.getRuntime().addShutdownHook(new Thread(() -> {
            try {
                registration.close();
                server.stop(1);
            } catch (InterruptedException interrupted) {
                Thread.currentThread().interrupt();
            }
        }));
    }
}
