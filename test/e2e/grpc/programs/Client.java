import com.google.gson.Gson;
import io.grpc.CallOptions;
import io.grpc.ClientCall;
import io.grpc.Grpc;
import io.grpc.InsecureChannelCredentials;
import io.grpc.ManagedChannel;
import io.grpc.MethodDescriptor;
import io.grpc.MethodDescriptor.MethodType;
import io.grpc.Status;
import io.grpc.stub.ClientCalls;
import io.grpc.stub.StreamObserver;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Scanner;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;

/**
 * Calls a gRPC service with grpc-java, on one channel. Arguments: TARGET AUTHORITY.
 *
 * <p>Commands are lines on stdin: `equal COUNT`, `start`, `report`, `finish`. Answers are lines of JSON.
 */
public final class Client {
  private static final String SERVICE = "weir.test.Echo/";
  private static final int PIECES = 20;
  private static final int MS_BETWEEN_PIECES = 50;

  /** More than clients and servers take without being asked again. */
  private static final String LONG = "hello".repeat(200_000);

  /** Far longer than any call takes: what hangs is a failure, and what is slow is none. */
  private static final int DEADLINE_SECONDS = 30;

  /** A unary call takes a millisecond; without a pause they would leave no room for the rest. */
  private static final int MS_BETWEEN_CALLS = 5;

  private static final int EQUAL_CALLERS = 8;

  /** How many are under way at any time, what to send, and what must come back behind the instance's name. */
  private record Kind(
      String name, MethodType type, int callers, List<String> requests, List<String> wanted) {
    MethodDescriptor<byte[], byte[]> method() {
      return MethodDescriptor.newBuilder(PLAIN_BYTES, PLAIN_BYTES)
          .setType(type)
          .setFullMethodName(SERVICE + name)
          .build();
    }
  }

  private static final List<String> EACH_PIECE =
      IntStream.range(0, PIECES).mapToObj(Integer::toString).toList();

  private static final Kind UNARY =
      new Kind("Unary", MethodType.UNARY, 4, List.of("hello"), List.of("hello"));

  private static final List<Kind> KINDS =
      List.of(
          UNARY,
          new Kind("Long", MethodType.UNARY, 1, List.of(LONG), List.of(LONG)),
          new Kind("ServerStream", MethodType.SERVER_STREAMING, 2, List.of("0"), EACH_PIECE),
          new Kind("ClientStream", MethodType.CLIENT_STREAMING, 2, EACH_PIECE, List.of("" + PIECES)),
          new Kind("BidiStream", MethodType.BIDI_STREAMING, 2, EACH_PIECE, EACH_PIECE));

  /** Makes messages of bytes, so that no generated code is needed. */
  private static final MethodDescriptor.Marshaller<byte[]> PLAIN_BYTES =
      new MethodDescriptor.Marshaller<>() {
        @Override
        public InputStream stream(byte[] message) {
          return new ByteArrayInputStream(message);
        }

        @Override
        public byte[] parse(InputStream message) {
          try {
            return message.readAllBytes();
          } catch (IOException error) {
            throw new UncheckedIOException(error);
          }
        }
      };

  /** Collects the answers of a call, whose end is an error or all of them. */
  private static final class Answers implements StreamObserver<byte[]> {
    private final List<String> received = new ArrayList<>();
    final CompletableFuture<List<String>> all = new CompletableFuture<>();

    @Override
    public void onNext(byte[] message) {
      received.add(new String(message));
    }

    @Override
    public void onError(Throwable error) {
      all.completeExceptionally(error);
    }

    @Override
    public void onCompleted() {
      all.complete(received);
    }
  }

  /** What one command's calls came to. */
  private static final class Report {
    private final Map<String, Integer> calls = new TreeMap<>();
    private final Map<String, Integer> answered = new TreeMap<>();
    private final List<String> failures = new ArrayList<>();

    synchronized void add(Kind kind, String instance, String failure) {
      calls.merge(kind.name, 1, Integer::sum);
      if (failure == null) answered.merge(instance, 1, Integer::sum);
      else failures.add(failure);
    }

    synchronized String toJson() {
      return new Gson().toJson(this);
    }
  }

  private final ManagedChannel channel;
  private final Report steady = new Report();
  private final List<Thread> callers = new ArrayList<>();
  private volatile boolean isStopped;

  private Client(String target, String authority) {
    // Nothing in it tries a failed call again.
    channel =
        Grpc.newChannelBuilder(target, InsecureChannelCredentials.create())
            .overrideAuthority(authority)
            .disableRetry()
            .proxyDetector(address -> null)
            .build();
  }

  /** Makes one call, and returns the instance that answered. */
  private String call(Kind kind) throws InterruptedException {
    CallOptions options =
        CallOptions.DEFAULT.withDeadlineAfter(DEADLINE_SECONDS, TimeUnit.SECONDS);
    ClientCall<byte[], byte[]> call = channel.newCall(kind.method(), options);
    Answers answers = new Answers();
    // It makes calls of the other types, too: on the wire they are the same.
    StreamObserver<byte[]> requests = ClientCalls.asyncBidiStreamingCall(call, answers);
    for (String request : kind.requests) {
      if (answers.all.isDone()) break;
      requests.onNext(request.getBytes());
      if (kind.requests.size() > 1) Thread.sleep(MS_BETWEEN_PIECES);
    }
    if (!answers.all.isDone()) requests.onCompleted();
    List<String> received = answers.all.join();
    String name = received.isEmpty() ? "" : received.get(0).split(" ", 2)[0];
    if (!received.equals(kind.wanted.stream().map(content -> name + " " + content).toList()))
      throw new IllegalStateException("the answers are %.200s".formatted(received));
    return name;
  }

  private void once(Kind kind, Report report) throws InterruptedException {
    Instant startedAt = Instant.now();
    try {
      report.add(kind, call(kind), null);
    } catch (CompletionException | IllegalStateException error) {
      Duration took = Duration.between(startedAt, Instant.now());
      report.add(kind, null, "%s %s, %s: %s".formatted(startedAt, kind.name, took, reason(error)));
    }
  }

  /** In one line, although some of grpc-java's have more. */
  private static String reason(Exception error) {
    if (!(error instanceof CompletionException)) return error.getMessage();
    Status status = Status.fromThrowable(error);
    String cause = status.getCause() == null ? "" : " (" + status.getCause().getMessage() + ")";
    return (status.getCode() + ": " + status.getDescription() + cause).replace('\n', ' ');
  }

  private interface Work {
    void run() throws InterruptedException;
  }

  private static Thread run(Work work) {
    Thread thread =
        new Thread(
            () -> {
              try {
                work.run();
              } catch (InterruptedException error) {
                throw new IllegalStateException(error);
              }
            });
    thread.start();
    return thread;
  }

  /** Makes so many unary calls, some at a time. */
  private Report equal(int count) throws InterruptedException {
    Report report = new Report();
    List<Thread> threads = new ArrayList<>();
    for (int caller = 0; caller < EQUAL_CALLERS; caller++) {
      int share = (count + caller) / EQUAL_CALLERS;
      threads.add(
          run(
              () -> {
                for (int made = 0; made < share; made++) once(UNARY, report);
              }));
    }
    for (Thread thread : threads) thread.join();
    return report;
  }

  private void repeat(Kind kind) throws InterruptedException {
    while (!isStopped) {
      Thread.sleep(MS_BETWEEN_CALLS);
      once(kind, steady);
    }
  }

  private void start() {
    for (Kind kind : KINDS)
      for (int caller = 0; caller < kind.callers; caller++) callers.add(run(() -> repeat(kind)));
  }

  private void finish() throws InterruptedException {
    isStopped = true;
    for (Thread caller : callers) caller.join();
  }

  public static void main(String[] arguments) throws InterruptedException {
    Client client = new Client(arguments[0], arguments[1]);
    Scanner lines = new Scanner(System.in);
    while (lines.hasNextLine()) {
      String[] command = lines.nextLine().split(" ");
      Report reported = client.steady;
      if (command[0].equals("equal")) reported = client.equal(Integer.parseInt(command[1]));
      else if (command[0].equals("start")) client.start();
      else if (command[0].equals("finish")) client.finish();
      System.out.println(reported.toJson());
    }
    // Calls may be under way.
    System.exit(0);
  }
}
