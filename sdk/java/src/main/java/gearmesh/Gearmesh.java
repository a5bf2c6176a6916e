package gearmesh;

import gearmesh.v1.CancelJobRequest;
import gearmesh.v1.Disposition;
import gearmesh.v1.GetJobRequest;
import gearmesh.v1.Job;
import gearmesh.v1.JobServiceGrpc;
import gearmesh.v1.SubmitResult;
import io.grpc.Channel;
import io.grpc.ChannelCredentials;
import java.sql.Connection;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * The client of a cluster, which all threads of a program share. Calls block, continue at another node if one fails, and throw a
 * {@link GearmeshException} at a rejection, after the timeout, or if their thread is interrupted.
 */
public final class Gearmesh implements AutoCloseable {
  final Nodes nodes;
  final Json json;
  final Tracing tracing;
  final Set<Worker> workers = ConcurrentHashMap.newKeySet();
  /** Number of threads that wait for a result, by function. */
  final Map<String, Integer> awaited = new ConcurrentHashMap<>();
  private final String outboxTable;
  private final long timeoutMs;
  private final Submitter submitter;
  private final Background background;

  Gearmesh(Nodes nodes, Builder builder) {
    this.nodes = nodes;
    this.json = builder.json != null ? builder.json : Jackson2.portable();
    this.tracing = builder.tracing;
    this.outboxTable = builder.outboxTable;
    this.timeoutMs = builder.timeoutMs;
    this.submitter = new Submitter(nodes, timeoutMs);
    this.background = new Background(submitter, nodes, timeoutMs);
  }

  /** Returns a client with the settings of the variables GEARMESH_*. It connects at its first call. */
  public static Gearmesh fromEnvironment() {
    return builder().build();
  }

  /** Begins a client. The environment fills the settings that the code does not set. */
  public static Builder builder() {
    return new Builder();
  }

  /** Submits a job, and returns when it is on disk. */
  public <I extends @Nullable Object, R extends @Nullable Object> Ticket<R> submit(JobType<I, R> type, I input) {
    return ticketOf(type, send(List.of(type.job(input))).get(0));
  }

  /** Submits a job with options, which override those of its type. */
  public <I extends @Nullable Object, R extends @Nullable Object> Ticket<R> submit(JobType<I, R> type, I input, JobOptions options) {
    return submit(type.with(options), input);
  }

  /**
   * Submits a job without waiting. The future completes when the job is on disk, or with the exception of {@link #submit}. Such jobs are
   * sent in their order, by a thread of the client. Cancelling the future withdraws only a job that has not been sent. While 16 MiB
   * of jobs are unfinished, the call waits for room, at most for the timeout.
   *
   * @throws IllegalArgumentException if the input cannot be encoded, or would change
   */
  public <I extends @Nullable Object, R extends @Nullable Object> CompletableFuture<Ticket<R>> submitAsync(JobType<I, R> type, I input) {
    var item = new Submitter.Item(json, type.job(input));
    Runnable endSpan = tracing.submit(namespace(), List.of(item));
    return background.submit(item, () -> {
      endSpan.run();
      return ticketOf(type, item);
    });
  }

  /**
   * Submits many jobs in few calls, and returns their tickets in the same order.
   *
   * @throws BatchException if any job has failed. The others stay accepted
   */
  public <R extends @Nullable Object> List<Ticket<R>> submitAll(List<Submission<R>> jobs) {
    List<Submitter.Item> items = send(jobs);
    var tickets = new ArrayList<Ticket<R>>();
    var accepted = new TreeMap<Integer, String>();
    var errors = new TreeMap<Integer, GearmeshException>();
    int position = 0;
    for (Submission<R> job : jobs) {
      Submitter.Item item = items.get(position);
      if (item.error != null) errors.put(position, item.error);
      if (item.result != null) {
        tickets.add(ticketOf(job.type, item));
        accepted.put(position, item.result.getJobId());
      }
      position++;
    }
    if (!errors.isEmpty()) throw new BatchException(errors.firstEntry().getValue(), accepted, errors);
    return tickets;
  }

  /**
   * Inserts a job into the outbox in PostgreSQL, without a call to the cluster. If the transaction commits, the relay submits the job in
   * its own namespace, and chooses the id.
   *
   * @throws IllegalArgumentException if the connection has auto-commit, or belongs to Spring outside an open transaction
   * @throws GearmeshException with the reason DATABASE if the insertion fails. After any other reason, the transaction remains usable
   */
  public void submitInTransaction(Connection connection, Submission<?> job) {
    var item = new Submitter.Item(json, job);
    Runnable endSpan = tracing.submit(namespace(), List.of(item));
    try {
      new OutboxRow(item.spec.build()).insert(connection, outboxTable);
    } catch (GearmeshException e) {
      item.error = e;
      throw e;
    } finally {
      endSpan.run();
    }
  }

  /** Begins the set of schedules with this name. Each instance of an application can apply it at its start. */
  public ScheduleSet schedules(String set) {
    return new ScheduleSet(this, set);
  }

  /** Returns the ticket of a job that was submitted earlier, also by another process. */
  public <R extends @Nullable Object> Ticket<R> ticket(JobType<?, R> type, String id) {
    return new Ticket<>(this, type, id, Disposition.DISPOSITION_UNSPECIFIED);
  }

  /** Returns the state, progress, attempts and error of a job, without its payload and result. */
  public Job get(String id) {
    var request = GetJobRequest.newBuilder().setNamespace(namespace()).setJobId(id).build();
    return call().run(channel -> JobServiceGrpc.newBlockingStub(channel).getJob(request));
  }

  /** Cancels a job. A running one ends when its worker has stopped it. Fails with WRONG_STATE if the job has ended in another way. */
  public void cancel(String id) {
    var request = CancelJobRequest.newBuilder().setNamespace(namespace()).setJobId(id).build();
    call().run(channel -> JobServiceGrpc.newBlockingStub(channel).cancelJob(request));
  }

  /** Begins a worker that runs at most this many handlers at a time. */
  public Worker.Builder worker(int concurrency) {
    return new Worker.Builder(this, concurrency);
  }

  /** Returns a channel for the stubs of {@code gearmesh.v1}, with the credentials of this client. It repeats no call and sets no deadline. */
  public Channel channel() {
    return nodes;
  }

  /** Returns the namespace of the jobs, for requests on {@link #channel}. */
  public String namespace() {
    return nodes.namespace;
  }

  /** Closes the workers of this client, which lets their jobs finish. Then waits for {@link #submitAsync} and the actions of its futures. */
  @Override
  public void close() {
    List<Worker> all = workers();
    all.forEach(Worker::stopLeasing);
    all.forEach(Worker::close);
    background.close();
  }

  List<Worker> workers() {
    return List.copyOf(workers);
  }

  Call call() {
    return new Call(nodes, timeoutMs);
  }

  private List<Submitter.Item> send(List<? extends Submission<?>> jobs) {
    List<Submitter.Item> items = jobs.stream().map(job -> new Submitter.Item(json, job)).toList();
    Runnable endSpans = tracing.submit(namespace(), items);
    try {
      submitter.submit(items, timeoutMs);
    } finally {
      endSpans.run();
    }
    return items;
  }

  private <R extends @Nullable Object> Ticket<R> ticketOf(JobType<?, R> type, Submitter.Item item) {
    if (item.error != null) throw item.error;
    SubmitResult result = Objects.requireNonNull(item.result);
    return new Ticket<>(this, type, result.getJobId(), result.getDisposition());
  }

  /** The settings of a client. */
  public static final class Builder {
    private Map<String, String> environment = System.getenv();
    private @Nullable List<String> endpoints;
    private @Nullable String namespace;
    private @Nullable ChannelCredentials tls;
    private @Nullable Supplier<String> token;
    private @Nullable Json json;
    private Tracing tracing = new Tracing() {};
    private String outboxTable = OutboxRow.TABLE;
    private long timeoutMs = 30_000;

    private Builder() {}

    /** Sets the nodes, as host:port. The variables for tokens and TLS are then not read, because they may belong to another cluster. */
    public Builder endpoints(String... addresses) {
      endpoints = List.of(addresses);
      return this;
    }

    /** Sets the namespace of all jobs. Default: GEARMESH_NAMESPACE, or else "default". */
    public Builder namespace(String name) {
      namespace = name;
      return this;
    }

    /** Turns TLS on, for example with {@code TlsChannelCredentials}. */
    public Builder tls(ChannelCredentials credentials) {
      tls = credentials;
      return this;
    }

    /** Sets the source of the token. It is called for each request, also concurrently, so it should cache its result. */
    public Builder token(Supplier<String> source) {
      token = source;
      return this;
    }

    /** Limits the time for which a call tries the nodes. It does not limit the wait for a result, or a worker. Default: 30 s. */
    public Builder timeout(Duration limit) {
      timeoutMs = Times.limit("timeout", limit);
      return this;
    }

    /** Sets the table for {@link Gearmesh#submitInTransaction}, as NAME or SCHEMA.NAME. Default: gearmesh_outbox. */
    public Builder outboxTable(String name) {
      outboxTable = OutboxRow.checkTable(name);
      return this;
    }

    /** Encodes inputs and results with this mapper of Jackson 2, such as that of Spring Boot 3. */
    public Builder jackson2(com.fasterxml.jackson.databind.ObjectMapper mapper) {
      json = new Jackson2(mapper);
      return this;
    }

    /** Encodes inputs and results with this mapper of Jackson 3, such as that of Spring Boot 4. */
    public Builder jackson3(tools.jackson.databind.ObjectMapper mapper) {
      json = new Jackson3(mapper);
      return this;
    }

    /** Records a span for each submission and each attempt, and passes the trace context from one to the other. */
    public Builder openTelemetry(io.opentelemetry.api.OpenTelemetry telemetry) {
      tracing = new OpenTelemetryTracing(telemetry);
      return this;
    }

    Builder environment(Map<String, String> variables) {
      environment = variables;
      return this;
    }

    /** Returns the client. Throws an IllegalArgumentException that names an invalid setting or variable. */
    public Gearmesh build() {
      var settings = new Settings(environment, endpoints, namespace, tls, token);
      return new Gearmesh(new Nodes(settings.endpoints, settings.namespace, settings::open, settings.token), this);
    }
  }
}
