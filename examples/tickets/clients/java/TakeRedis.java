import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Scanner;
import java.util.UUID;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import redis.clients.jedis.ClusterCommandArguments;
import redis.clients.jedis.DefaultJedisClientConfig;
import redis.clients.jedis.HostAndPort;
import redis.clients.jedis.RedisClusterClient;
import redis.clients.jedis.commands.ProtocolCommand;
import redis.clients.jedis.exceptions.JedisDataException;
import redis.clients.jedis.exceptions.JedisException;

/** Takes a ticket with Jedis for each queue name on standard input. */
final class TakeRedis {
  private static final Duration TIMEOUT = Duration.ofSeconds(2); // to wait for a node
  private static final Duration DEADLINE = Duration.ofSeconds(60); // to keep retrying
  private static final ProtocolCommand ONCE = () -> "ONCE".getBytes(StandardCharsets.UTF_8);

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

  /** Reports whether e is a reply that a retry would not change. */
  private static boolean isRefusal(JedisException e) {
    return e instanceof JedisDataException
        && !e.getMessage().matches("(TRYAGAIN|CLUSTERDOWN|UNKNOWN) .*");
  }

  /** Takes exactly one ticket. After an interruption the outcome is unknown too. */
  static long take(RedisClusterClient cluster, String queue)
      throws RefusedException, OutcomeUnknownException, InterruptedException {
    var id = UUID.randomUUID().toString();
    // Jedis routes by a key. Any will do, since each node serves all slots.
    var call = new ClusterCommandArguments(ONCE).key(id).add("TAKE").add(queue);
    long start = System.nanoTime();
    for (int retries = 0; ; retries++) {
      try {
        return (Long) cluster.executeCommand(call);
      } catch (JedisException e) {
        if (isRefusal(e) && retries == 0) {
          throw new RefusedException(e.getMessage());
        }
        if (isRefusal(e) || System.nanoTime() - start > DEADLINE.toNanos()) {
          throw new OutcomeUnknownException(id, e);
        }
      }
      Thread.sleep(Math.min(100 * (retries + 1), 1000));
    }
  }

  public static void main(String[] args) throws Exception {
    var config = DefaultJedisClientConfig.builder().timeoutMillis((int) TIMEOUT.toMillis()).build();
    var builder = RedisClusterClient.builder()
        .nodes(Stream.of(args).map(HostAndPort::from).collect(Collectors.toSet()))
        .clientConfig(config)
        .maxAttempts(1); // take must see each lost reply
    try (var cluster = builder.build()) {
      var input = new Scanner(System.in, StandardCharsets.UTF_8);
      while (input.hasNextLine()) {
        System.out.println(take(cluster, input.nextLine()));
      }
    }
  }
}
