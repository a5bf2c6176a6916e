package gearmesh;

import static gearmesh.Nodes.LOG;
import static java.util.concurrent.TimeUnit.MILLISECONDS;

import com.google.protobuf.ByteString;
import gearmesh.JobContext.Stop;
import gearmesh.v1.Assignment;
import gearmesh.v1.DownloadPayloadRequest;
import gearmesh.v1.LeaseJobsRequest;
import gearmesh.v1.PayloadPart;
import gearmesh.v1.WorkerServiceGrpc;
import io.grpc.Context;
import java.net.InetAddress;
import java.net.UnknownHostException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.ThreadFactory;
import java.util.concurrent.atomic.AtomicInteger;
import org.jspecify.annotations.Nullable;
import org.slf4j.MDC;

/** Leases jobs and runs their handlers. It waits for the cluster for as long as necessary, and keeps the JVM alive until it is closed. */
public class Worker implements AutoCloseable {
  /** Wait of a poll. With PATIENCE_MS, it is short enough to fetch a job from a frozen node's poll before its lease ends. */
  private static final long WAIT_MS = 4_000;
  private static final long PATIENCE_MS = 3_000;
  /** Time after which a job that the executor has not begun returns to its queue, and a stopped handler counts as stuck. */
  private static final long OVERDUE_MS = 10_000;
  /** Snooze of a job whose hanging handlers hold all slots but the last. */
  private static final long HANGING_MS = 60_000;
  /** Pause of the leasing that a draining worker renews in each round of its supervision. */
  private static final long REST_MS = 250;
  /** Time for each of the last two steps of {@link #close}: the end of interrupted handlers, and the answers to their outcomes. */
  private static final long LAST_STEP_MS = 3_000;

  private final Gearmesh client;
  private final Map<String, Route<?, ?>> routes;
  private final Map<String, Policy> policies = new HashMap<>();
  private final long closeMs;
  private final int concurrency;
  private final Slots slots;
  private final Outcomes outcomes;
  private final List<Interceptor> interceptors;
  private final ExecutorService threads = Executors.newCachedThreadPool(daemons("gearmesh-worker-"));
  /** One thread for each periodic task, because two of them wait for the cluster. */
  private final ScheduledExecutorService timers = Executors.newScheduledThreadPool(3, daemons("gearmesh-leases-"));
  private final Executor executor;
  private final Thread poller = new Thread(this::poll, "gearmesh-poller");
  private final Context.CancellableContext polling = Context.ROOT.withCancellation();
  /** Handlers that still run although they were stopped. */
  private final Set<Attempt> overdue = ConcurrentHashMap.newKeySet();
  private final Set<Attempt> stuck = ConcurrentHashMap.newKeySet();
  private volatile long closingSince = -1;
  private volatile boolean isDraining;

  Worker(Builder builder) {
    client = builder.client;
    routes = Map.copyOf(builder.routes);
    routes.forEach((name, route) -> policies.put(name, new Policy(route.type())));
    var once = policies.entrySet().stream().filter(one -> one.getValue().isAtMostOnce).map(Map.Entry::getKey).toList();
    var options = policies.values().stream().filter(Policy::hasOptions).map(one -> one.options).toList();
    closeMs = builder.closeMs;
    concurrency = builder.concurrency;
    executor = builder.executor != null ? builder.executor : threads;
    slots = new Slots(builder.concurrency, LeaseJobsRequest.newBuilder().setNamespace(client.namespace()).setWorkerName(builder.name)
        .setHost(hostName()).addAllFunctions(routes.keySet()).addAllAtMostOnce(once).addAllPolicies(options).setLeaseDuration(Times.proto(Attempt.LEASE_MS)));
    outcomes = new Outcomes(client.nodes, slots, threads, this::receiveNext);
    interceptors = List.copyOf(builder.interceptors);
  }

  /** Returns the number of handlers that still run 10 s after their interruption. Each keeps its slot, so let a liveness probe fail. */
  public int stuck() {
    return stuck.size();
  }

  /**
   * Leases no further jobs, and waits for the running ones. After {@link Builder#closeTimeout}, it interrupts their handlers, and
   * returns the jobs to their queues, which takes up to 6 s more. An interruption of the calling thread ends the first wait.
   */
  @Override
  public void close() {
    stopLeasing();
    if (!slots.busy().isEmpty()) LOG.info("the worker closes, and is waiting for {} running jobs", slots.busy().size());
    boolean isInterrupted = await(closingSince + closeMs);
    slots.busy().forEach(attempt -> attempt.stop(Stop.CLOSING));
    isInterrupted |= await(Times.now() + LAST_STEP_MS);
    for (Attempt attempt : slots.busy()) report(attempt, attempt.stopped());
    isInterrupted |= await(Times.now() + LAST_STEP_MS);
    if (!slots.held().isEmpty()) LOG.warn("{} jobs have no confirmed outcome; they run again after their leases", slots.held().size());
    poller.interrupt();
    timers.shutdownNow();
    threads.shutdownNow();
    slots.held().forEach(slots::settled);
    client.workers.remove(this);
    if (isInterrupted) Thread.currentThread().interrupt();
  }

  /** Begins further jobs only while a thread of this client waits for a result of one of the worker's functions. */
  void drain() {
    isDraining = true;
    if (isResting()) slots.pause(REST_MS);
  }

  private boolean isResting() {
    return isDraining && Collections.disjoint(client.awaited.keySet(), routes.keySet());
  }

  boolean isClosing() {
    return slots.isClosing();
  }

  synchronized void stopLeasing() {
    if (closingSince < 0) closingSince = Times.now();
    slots.close();
    polling.cancel(null);
  }

  /** Waits until the worker holds no job. Returns true if the thread was interrupted. */
  private boolean await(long until) {
    try {
      poller.join(Math.max(1, until - Times.now()));
      slots.awaitSettled(until);
      return false;
    } catch (InterruptedException e) {
      return true;
    }
  }

  /** Does nothing if the worker has already begun, or closes. */
  final synchronized void begin() {
    if (closingSince >= 0 || poller.getState() != Thread.State.NEW) return;
    every(100, this::supervise);
    every(200, () -> Leases.extend(client.nodes, slots));
    every(1_000, () -> slots.busy().forEach(attempt -> Leases.sendProgress(client.nodes, attempt)));
    poller.setDaemon(false);
    poller.start();
  }

  @SuppressWarnings("FutureReturnValueIgnored") // The task catches everything.
  private void every(long ms, Runnable task) {
    timers.scheduleWithFixedDelay(() -> {
      try {
        task.run();
      } catch (Throwable e) {
        if (!timers.isShutdown()) LOG.error("a periodic task of the worker has failed", e);
      }
    }, ms, ms, MILLISECONDS);
  }

  private void poll() {
    try {
      for (LeaseJobsRequest request = slots.awaitRequest(); request != null; request = slots.awaitRequest()) {
        Context previous = polling.attach();
        List<Assignment> jobs = lease(request.toBuilder().setWait(Times.proto(WAIT_MS)).build(), Call.UNLIMITED);
        polling.detach(previous);
        receive(jobs);
        // An executor may run a handler on this thread, and the handler may leave it interrupted.
        if (!slots.isClosing()) Thread.interrupted();
      }
      // The cancelled poll may have leased jobs. They would otherwise lose an attempt without having run.
      LeaseJobsRequest last = slots.lastRequest();
      if (last != null) receive(lease(last, 2 * PATIENCE_MS));
    } catch (InterruptedException e) {
      LOG.debug("the worker has closed before its last poll");
    }
  }

  /** Returns no jobs after a failure. The next request then has the same id. */
  private List<Assignment> lease(LeaseJobsRequest request, long limitMs) {
    try {
      return new Call(client.nodes, limitMs).patience(Times.millis(request.getWait()) + PATIENCE_MS)
          .run(channel -> WorkerServiceGrpc.newBlockingStub(channel).leaseJobs(request)).getAssignmentsList();
    } catch (RuntimeException | Error e) {
      if (!slots.isClosing()) LOG.error("the worker cannot lease jobs, and tries again in 3 s: {}", e.toString());
      slots.pause(PATIENCE_MS);
      return List.of();
    }
  }

  /** The executor of an application may run a handler on the calling thread, which must go on to send the outcomes of others. */
  private void receiveNext(List<Assignment> jobs) {
    try {
      if (executor == threads || jobs.isEmpty()) receive(jobs);
      else threads.execute(() -> receive(jobs));
    } catch (RejectedExecutionException | OutOfMemoryError e) {
      // The poller gets the same jobs with the same request.
      slots.fill(List.of());
    }
  }

  private void receive(List<Assignment> jobs) {
    for (Attempt attempt : slots.fill(jobs)) {
      String id = attempt.job.getJobId();
      boolean hangs = !overdue.isEmpty() && overdue.stream().anyMatch(other -> other.job.getJobId().equals(id));
      Ending refusal = hangs ? refusal(attempt, slots.busy(), concurrency) : null;
      if (slots.isClosing() || isResting()) {
        withdraw(attempt, Ending.NOT_STARTED);
      } else if (refusal != null) {
        LOG.warn("job {} does not start, because its earlier handlers ignore their interruption", id);
        withdraw(attempt, refusal);
      } else {
        try {
          executor.execute(() -> run(attempt));
        } catch (RuntimeException | Error e) {
          LOG.warn("job {} returns to its queue, because the executor has rejected it: {}", id, e.toString());
          slots.pause(1_000);
          withdraw(attempt, Ending.NOT_STARTED);
        }
      }
    }
  }

  /** Keeps the last slot from a job whose earlier handlers hold all others. Returns a snooze, or null if the job may start. */
  static @Nullable Ending refusal(Attempt next, Collection<Attempt> busy, int concurrency) {
    // The job can arrive again before this worker has noticed the end of its latest lease.
    long own = busy.stream().filter(other -> other != next && other.job.getJobId().equals(next.job.getJobId())).count();
    if (own < Math.max(2, concurrency - 1)) return null;
    // `jobs explain` recognises this text.
    return new Ending.Snooze(HANGING_MS, "the handlers of " + own + " earlier attempts still run on this worker, so it starts no further one");
  }

  /** Stops the handlers whose leases have ended, and returns the jobs that the executor does not begin. It never waits. */
  private void supervise() {
    if (isResting()) slots.pause(REST_MS);
    long now = Times.now();
    for (Attempt attempt : slots.busy()) {
      attempt.stopIfExpired(now);
      if (attempt.stopReason() != null) withdraw(attempt, Ending.NOT_STARTED);
      else if (now - attempt.receivedAt >= OVERDUE_MS && withdraw(attempt, Ending.NOT_STARTED)) {
        LOG.warn("job {} returns to its queue, because the executor has not begun it: lower the concurrency", attempt.job.getJobId());
      }
      if (attempt.overdueMs(now) >= 0) overdue.add(attempt);
      if (attempt.overdueMs(now) >= OVERDUE_MS && stuck.add(attempt)) {
        LOG.warn("the handler of job {} ignores its interruption, and keeps its slot", attempt.job.getJobId());
      }
    }
    for (Set<Attempt> set : List.of(overdue, stuck)) set.removeIf(attempt -> attempt.overdueMs(Long.MAX_VALUE) < 0);
  }

  private boolean withdraw(Attempt attempt, Ending ending) {
    if (!attempt.withdraw()) return false;
    report(attempt, ending);
    return true;
  }

  private void run(Attempt attempt) {
    if (!attempt.begin()) return;
    Ending ending = Ending.fail("ERROR", "the error of the handler cannot be described", true);
    // The thread runs further jobs, whose log lines must not get the fields of this one.
    Map<String, String> fields = MDC.getCopyOfContextMap();
    try {
      ending = client.tracing.process(attempt.job, () -> attempt.end(handle(attempt)));
    } catch (Throwable e) {
      LOG.error("job {} has failed outside its handler", attempt.job.getJobId(), e);
    } finally {
      if (fields == null) MDC.clear();
      else MDC.setContextMap(fields);
      report(attempt, attempt.end(ending));
    }
  }

  private Ending handle(Attempt attempt) {
    Assignment job = attempt.job;
    try {
      Objects.requireNonNull(policies.get(job.getFunction())).check(job);
      ByteString payload = !job.hasPayloadBlob() ? job.getPayload() : Blobs.download(new Call(client.nodes, Call.UNLIMITED),
          DownloadPayloadRequest.newBuilder().setNamespace(job.getNamespace()).setJobId(job.getJobId())
              .setLeaseToken(job.getLeaseToken()).setPart(PayloadPart.PAYLOAD_PART_PAYLOAD), job.getPayloadBlob());
      if (!attempt.callHandler()) return Ending.NOT_STARTED;
      Route<?, ?> route = Objects.requireNonNull(routes.get(job.getFunction()));
      var context = new JobContext(attempt);
      return Interception.run(interceptors, context, () -> route.run(client.json, new Content(payload, job.getContentType()), context));
    } catch (Throwable e) {
      Ending ending = Ending.of(e);
      if (attempt.stopReason() == null && ending instanceof Ending.Fail fail) {
        boolean isFinal = !fail.retryable() || (job.getMaxAttempts() > 0 && job.getAttempt() >= job.getMaxAttempts());
        LOG.warn("attempt {} of job {} ({}) has failed{}", job.getAttempt(), job.getJobId(), job.getFunction(), isFinal ? " for good" : "", e);
      }
      return ending;
    } finally {
      if (attempt.stopReason() != null) LOG.warn("job {} ({}) was stopped: {}", job.getJobId(), job.getFunction(), attempt.stopReason());
    }
  }

  private void report(Attempt attempt, Ending ending) {
    if (attempt.claimOutcome()) outcomes.add(attempt, ending);
  }

  private static String hostName() {
    try {
      return InetAddress.getLocalHost().getHostName();
    } catch (UnknownHostException e) {
      return System.getenv().getOrDefault("HOSTNAME", "");
    }
  }

  static ThreadFactory daemons(String prefix) {
    var count = new AtomicInteger();
    return task -> {
      var thread = new Thread(task, prefix + count.incrementAndGet());
      thread.setDaemon(true);
      return thread;
    };
  }

  /** The handlers and settings of a worker. */
  public static final class Builder {
    private final Gearmesh client;
    private final int concurrency;
    private final Map<String, Route<?, ?>> routes = new HashMap<>();
    private final List<Interceptor> interceptors = new ArrayList<>();
    private @Nullable Executor executor;
    private String name = Ending.cut(System.getenv().getOrDefault("HOSTNAME", "java"), 200) + ":" + ProcessHandle.current().pid();
    private long closeMs = 20_000;

    Builder(Gearmesh client, int concurrency) {
      if (concurrency < 1 || concurrency > 1_000_000) throw new IllegalArgumentException("concurrency: expected 1 to 1000000, not " + concurrency);
      this.client = client;
      this.concurrency = concurrency;
    }

    /** Adds a function. All functions share the slots. */
    public <I extends @Nullable Object, R extends @Nullable Object> Builder handle(JobType<I, R> type, Handler<I, R> handler) {
      if (routes.putIfAbsent(type.name(), new Route<>(type, handler)) != null) {
        throw new IllegalArgumentException(type.name() + " already has a handler");
      }
      return this;
    }

    /** Adds a function without a result. */
    public <I extends @Nullable Object> Builder consume(JobType<I, Void> type, Handler.WithoutResult<I> handler) {
      return handle(type, (input, job) -> {
        handler.handle(input, job);
        return null;
      });
    }

    /** Surrounds the attempts of all functions. The first interceptor is the outermost. */
    public Builder intercept(Interceptor interceptor) {
      interceptors.add(Objects.requireNonNull(interceptor, "interceptor"));
      return this;
    }

    /** Runs the handlers on this executor, for example with virtual threads. The worker does not shut it down. Default: own threads. */
    public Builder executor(Executor handlers) {
      executor = handlers;
      return this;
    }

    /** Sets the name that the attempts of jobs show. Default: the variable HOSTNAME and the process id. */
    public Builder name(String text) {
      name = JobType.checkName(text);
      return this;
    }

    /** Sets the time for which {@link Worker#close} lets running jobs finish. Default: 20 s. */
    public Builder closeTimeout(Duration timeout) {
      closeMs = Times.limit("closeTimeout", timeout);
      return this;
    }

    /** Starts the worker, without waiting for a connection. A worker that a {@code @Bean} method returns waits for the other beans. */
    public Worker start() {
      if (routes.isEmpty()) throw new IllegalStateException("the worker has no handler: call handle before start");
      if (client.nodes.isClosed()) throw new IllegalStateException("the client is closed");
      boolean isBean = hasSpring() && SpringWorker.isInBeanMethod();
      Worker worker = isBean ? SpringWorker.of(this) : new Worker(this);
      client.workers.add(worker);
      if (!isBean) worker.begin();
      return worker;
    }

    private static boolean hasSpring() {
      try {
        Class.forName("org.springframework.context.ApplicationContextAware", false, Worker.class.getClassLoader());
        return true;
      } catch (ClassNotFoundException e) {
        return false;
      }
    }
  }
}
