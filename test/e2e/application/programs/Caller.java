import com.sun.net.httpserver.HttpServer;
import io.grpc.CallOptions;
import io.grpc.Grpc;
import io.grpc.InsecureChannelCredentials;
import io.grpc.ManagedChannel;
import io.grpc.MethodDescriptor;
import io.grpc.StatusRuntimeException;
import io.grpc.stub.ClientCalls;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.net.InetSocketAddress;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.time.Duration;
import java.util.List;
import java.util.Scanner;
import java.util.concurrent.TimeUnit;

/**
 * A service that calls orders:8080 with grpc-java (argument `grpc`), or catalog:8080 with HttpClient.
 * callers.ts describes what it prints.
 */
public final class Caller {
  /** Makes messages of text, so that no generated code is needed. */
  private static final MethodDescriptor.Marshaller<String> TEXT =
      new MethodDescriptor.Marshaller<>() {
        @Override
        public InputStream stream(String message) {
          return new ByteArrayInputStream(message.getBytes());
        }

        @Override
        public String parse(InputStream message) {
          return new Scanner(message).nextLine();
        }
      };

  public static void main(String[] args) throws Exception {
    HttpServer.create(new InetSocketAddress("0.0.0.0", 8080), 0).start();
    if (args[0].equals("grpc")) callOrders();
    else callCatalog();
  }

  private static void callOrders() throws InterruptedException {
    ManagedChannel orders =
        Grpc.newChannelBuilder("orders:8080", InsecureChannelCredentials.create()).build();
    while (true) {
      for (String name : List.of("Get", "Get", "Get", "Get", "Cancel")) {
        var method =
            MethodDescriptor.newBuilder(TEXT, TEXT)
                .setType(MethodDescriptor.MethodType.UNARY)
                .setFullMethodName("shop.Orders/" + name)
                .build();
        var options = CallOptions.DEFAULT.withDeadlineAfter(30, TimeUnit.SECONDS);
        try {
          report(name + " OK " + ClientCalls.blockingUnaryCall(orders, method, options, ""));
        } catch (StatusRuntimeException error) {
          report(name + " " + error.getStatus().getCode() + " " + error.getStatus().getDescription());
        }
      }
    }
  }

  private static void callCatalog() throws InterruptedException {
    var client = HttpClient.newHttpClient();
    var request =
        HttpRequest.newBuilder(URI.create("http://catalog:8080/"))
            .timeout(Duration.ofSeconds(30))
            .build();
    while (true) {
      try {
        var response = client.send(request, HttpResponse.BodyHandlers.ofString());
        report("GET " + response.statusCode() + " " + response.body());
      } catch (IOException error) {
        report("GET " + error);
      }
    }
  }

  private static void report(String outcome) throws InterruptedException {
    System.out.println("call: " + outcome);
    Thread.sleep(500);
  }
}
