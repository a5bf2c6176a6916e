package programs;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ObjectNode;
import gearmesh.FailedJob;
import gearmesh.Gearmesh;
import gearmesh.GearmeshException;
import gearmesh.JobContext;
import gearmesh.JobFailedException;
import gearmesh.JobFailure;
import gearmesh.JobOptions;
import gearmesh.JobType;
import gearmesh.Worker;
import gearmesh.v1.Priority;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.sql.DriverManager;
import java.sql.SQLException;
import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.LinkedBlockingQueue;

/** The adapter of test/conformance/README.md, as far as plain calls need it. `submit` also takes an `id` and `attempts`. */
public final class Adapter {
  record Input(String name, List<Long> numbers) {}

  record Output(String text, Number sum, String language) {}

  static final class Lossy {
    public String table = "users";
    private boolean dryRun;

    Lossy() {}

    Lossy(boolean dryRun) {
      this.dryRun = dryRun;
    }
  }

  private static final JobType<Input, Output> GREET = JobType.of("greet", Input.class, Output.class);
  private static final JobType<FailedJob, FailedJob> ALERT = JobType.of("alert", FailedJob.class, FailedJob.class);
  private static final ObjectMapper JSON = new ObjectMapper();
  private static final PrintStream OUT = new PrintStream(System.out, true, StandardCharsets.UTF_8);
  private static final Duration TIMEOUT = Duration.ofMillis(Long.parseLong(System.getenv().getOrDefault("ADAPTER_TIMEOUT_MS", "300000")));
  private static final Map<Long, BlockingQueue<JsonNode>> STEPS = new ConcurrentHashMap<>();
  private static Gearmesh client;
  private static volatile Worker worker;

  public static void main(String[] args) throws IOException {
    OUT.println(event("ready"));
    var lines = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    for (String line = lines.readLine(); line != null; line = lines.readLine()) {
      JsonNode command = JSON.readTree(line);
      switch (command.get("do").asText()) {
        case "step" -> STEPS.getOrDefault(command.get("token").asLong(), new LinkedBlockingQueue<>()).add(command);
        case "work" -> answer(command);
        default -> new Thread(() -> answer(command)).start();
      }
    }
    System.exit(0);
  }

  private static ObjectNode event(String is) {
    return JSON.createObjectNode().put("is", is);
  }

  private static synchronized Gearmesh client() {
    if (client != null) return client;
    var builder = Gearmesh.builder().timeout(System.getenv("ADAPTER_TIMEOUT_MS") == null ? Duration.ofSeconds(30) : TIMEOUT);
    client = (System.getenv("ADAPTER_ENDPOINT") == null ? builder : builder.endpoints(System.getenv("ADAPTER_ENDPOINT"))).build();
    return client;
  }

  private static JobType<byte[], byte[]> raw(JsonNode function) {
    return raw(function.asText());
  }

  private static JobType<byte[], byte[]> raw(String name) {
    var options = new JobOptions();
    var type = JobType.of(name, byte[].class, byte[].class);
    return (name.equals("watched") ? type.onFailure(ALERT) : type).with(switch (name) {
      case "once" -> options.atMostOnce();
      case "defined" -> options.attempts(3).backoff(Duration.ofMillis(10), Duration.ofMillis(20)).runTimeout(Duration.ofMinutes(10))
          .priority(Priority.PRIORITY_LOW).uniqueKey("u").and(spec -> spec.getResultRetentionBuilder().setSeconds(3_600));
      default -> options;
    });
  }

  private static void answer(JsonNode command) {
    ObjectNode done = event("done").put("ref", command.path("ref").asInt());
    try {
      switch (command.get("do").asText()) {
        case "submit" -> done.put("id", client().submit(raw(command.get("function")), command.get("payload").binaryValue(), options(command)).id());
        case "run" -> done.put("result", client().submit(raw(command.get("function")), command.get("payload").binaryValue()).result(TIMEOUT));
        case "call" -> done.putPOJO("output", client().submit(GREET, JSON.treeToValue(command.get("input"), Input.class)).result(TIMEOUT));
        case "batch" -> client().submitAll(Collections.nCopies(command.get("count").asInt(), raw(command.get("function")).job(new byte[] {1})));
        case "lossy" -> client().submit(JobType.of(command.get("function").asText(), Lossy.class, Void.class), new Lossy(true));
        case "outbox" -> outbox(URI.create(command.get("url").asText()));
        case "work" -> work(command);
        case "stop" -> {
          worker.close();
          done = event("stopped");
        }
        default -> throw new IllegalArgumentException("unknown command");
      }
      if (!command.get("do").asText().equals("work")) OUT.println(done);
    } catch (Exception e) {
      done.put("is", "error").put("message", e.toString());
      if (e instanceof JobFailedException failed) done.put("reason", failed.error().getCode());
      if (e instanceof GearmeshException error) {
        done.put("reason", error.reason()).put("unknown", error.outcome() == GearmeshException.Outcome.UNKNOWN).put("id", error.jobId());
      }
      OUT.println(done);
    }
  }

  private static void outbox(URI url) throws SQLException {
    String[] user = url.getUserInfo().split(":", 2);
    String address = "jdbc:postgresql://" + url.getHost() + ":" + url.getPort() + url.getPath();
    try (var connection = DriverManager.getConnection(address, user[0], user.length > 1 ? user[1] : "")) {
      client().submitInTransaction(connection, raw("f").job(new byte[] {1}));
    }
  }

  private static JobOptions options(JsonNode command) {
    var options = new JobOptions();
    if (command.has("id")) options = options.id(command.get("id").asText());
    if (command.has("attempts")) options = options.attempts(command.get("attempts").asInt()).backoff(Duration.ofMillis(100), Duration.ofSeconds(2));
    if (command.has("key")) options = options.key(command.get("key").asText());
    if (command.has("debounce")) options = options.debounce(command.get("debounce").asText(), Duration.ofSeconds(1), Duration.ofHours(1));
    return command.has("at_most_once") ? options.atMostOnce() : options;
  }

  private static void work(JsonNode command) {
    var builder = client().worker(command.get("concurrency").asInt()).closeTimeout(Duration.ofMillis(command.get("stop_ms").asLong()));
    builder.intercept((job, attempt) -> {
      try {
        attempt.call();
      } catch (Exception e) {
        if (!job.function().equals("guarded")) throw e;
      }
    });
    for (JsonNode function : command.get("functions")) {
      if (function.asText().equals("greet")) builder.handle(GREET, Adapter::greet);
      else if (function.asText().equals("alert")) builder.handle(ALERT, (failed, job) -> failed);
      else builder.handle(raw(function), Adapter::obey);
    }
    worker = builder.start();
  }

  private static Output greet(Input input, JobContext job) {
    Number sum = input.name().equals("unencodable") ? (Number) Double.NaN : (Number) input.numbers().stream().mapToLong(one -> one).sum();
    return new Output("Hello " + input.name(), sum, "java");
  }

  private static byte[] obey(byte[] payload, JobContext job) throws IOException {
    long token = job.assignment().getLeaseToken();
    var steps = new LinkedBlockingQueue<JsonNode>();
    STEPS.put(token, steps);
    OUT.println(event("job").put("token", token).put("id", job.id()).put("function", job.assignment().getFunction())
        .put("attempt", job.attempt()).put("payload", payload).put("key", job.key()).putPOJO("metadata", job.metadata()));
    try {
      while (true) {
        try {
          JsonNode step = steps.take();
          String message = step.path("message").asText();
          switch (step.get("how").asText()) {
            case "return" -> {
              return step.get("result").binaryValue();
            }
            case "permanent" -> throw JobFailure.permanent("REFUSED", message);
            default -> throw new IllegalStateException(message);
          }
        } catch (InterruptedException e) {
          String why = String.valueOf(job.stopReason()).toLowerCase(Locale.ROOT).replace('_', '-').replace("closing", "stopping");
          OUT.println(event("aborted").put("token", token).put("why", why));
        }
      }
    } finally {
      STEPS.remove(token);
    }
  }
}
