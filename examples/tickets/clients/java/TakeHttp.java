import com.google.gson.Gson;
import com.google.gson.JsonParseException;
import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Scanner;
import java.util.UUID;

/** Takes a ticket over HTTP for each queue name on standard input. */
final class TakeHttp {
  private static final Duration TIMEOUT = Duration.ofSeconds(2); // to wait for a node
  private static final Duration DEADLINE = Duration.ofSeconds(60); // to keep retrying

  /** The call was not applied. */
  static final class RefusedException extends Exception {
    private static final long serialVersionUID = 1;

    RefusedException(String reply) {
      super(reply);
    }
  }

  /** The call may have been applied. The message has its id. */
  static final class OutcomeUnknownException extends Exception {
    private static final long serialVersionUID = 1;

    OutcomeUnknownException(String id, Exception cause) {
      super(id, cause);
    }
  }

  private record Body(long value, String outcome) {}

  private final HttpClient http =
      HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();
  private final Gson gson = new Gson();
  private final List<String> nodes;
  private volatile int current; // the node that answered last

  TakeHttp(List<String> nodes) {
    this.nodes = nodes;
  }

  /** Sends the call once. */
  private long attempt(String node, String id, String queue)
      throws RefusedException, IOException, InterruptedException {
    var request = HttpRequest.newBuilder(URI.create("http://" + node + "/take"))
        .header("Content-Type", "application/json")
        .header("Idempotency-Key", id)
        .timeout(TIMEOUT)
        .POST(HttpRequest.BodyPublishers.ofString(gson.toJson(Map.of("queue", queue))))
        .build();
    var response = http.send(request, HttpResponse.BodyHandlers.ofString());
    var body = gson.getAdapter(Body.class).fromJson(response.body());
    int status = response.statusCode();
    if (status == 200) {
      return body.value();
    }
    var outcome = Objects.toString(body.outcome(), status >= 500 ? "unknown" : "not_applied");
    if (outcome.equals("not_applied") && status != 503) {
      throw new RefusedException(response.body());
    }
    throw new IOException(response.body());
  }

  /** Takes exactly one ticket. After an interruption the outcome is unknown too. */
  long take(String queue) throws RefusedException, OutcomeUnknownException, InterruptedException {
    var id = UUID.randomUUID().toString();
    long start = System.nanoTime();
    for (int retries = 0; ; retries++) {
      int node = current;
      try {
        return attempt(nodes.get(node), id, queue);
      } catch (RefusedException e) {
        if (retries == 0) {
          throw e;
        }
        throw new OutcomeUnknownException(id, e);
      } catch (IOException | JsonParseException e) {
        current = (node + 1) % nodes.size();
        if (System.nanoTime() - start > DEADLINE.toNanos()) {
          throw new OutcomeUnknownException(id, e);
        }
      }
      Thread.sleep(Math.min(100 * (retries + 1), 1000));
    }
  }

  public static void main(String[] args) throws Exception {
    var tickets = new TakeHttp(List.of(args));
    var input = new Scanner(System.in, StandardCharsets.UTF_8);
    while (input.hasNextLine()) {
      System.out.println(tickets.take(input.nextLine()));
    }
  }
}
