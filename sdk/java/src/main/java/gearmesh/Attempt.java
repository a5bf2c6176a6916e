package gearmesh;

import gearmesh.JobContext.Stop;
import gearmesh.v1.Assignment;
import gearmesh.v1.LeaseStatus;
import gearmesh.v1.Progress;
import java.util.concurrent.atomic.AtomicReference;
import org.jspecify.annotations.Nullable;

/** The state of one lease and of its handler. All times are those of {@link Times#now}. */
final class Attempt {
  /** Duration of a lease. The jobs of a killed worker return to their queues after this time. */
  static final long LEASE_MS = 15_000;
  /** Time between two extensions, which also bounds the delay of a cancellation. */
  static final long EXTEND_MS = 3_000;

  private enum Phase { WAITING, RUNNING, ENDED }

  final Assignment job;
  final long receivedAt = Times.now();
  /** The latest progress that has not been sent. */
  final AtomicReference<@Nullable Progress> progress = new AtomicReference<>();
  /** True if the cluster has reported the end of the lease. */
  volatile boolean isGone;
  private Phase phase = Phase.WAITING;
  private @Nullable Thread thread;
  private boolean isHandlerCalled;
  private boolean hasOutcome;
  private @Nullable Stop stop;
  private long stoppedAt;
  private long latestAskedAt;
  private long endsAt;
  private long extendAt;
  /** True if the run timeout ends the lease before its duration does. */
  private boolean isCapped;

  Attempt(Assignment job) {
    this.job = job;
    update(job.getLease(), receivedAt, EXTEND_MS);
    // The answer to a repeated request can have a lease that is about to end.
    extendAt = endsAt - LEASE_MS + EXTEND_MS;
  }

  /** Applies the answer to a request that was sent at {@code askedAt}. Answers can overtake each other. */
  synchronized void update(LeaseStatus status, long askedAt, long toleranceMs) {
    if (status.getCancelRequested()) stop(Stop.CANCELLED);
    if (askedAt < latestAskedAt) return;
    latestAskedAt = askedAt;
    long remaining = status.hasRemaining() ? Times.millis(status.getRemaining()) : LEASE_MS;
    isCapped = remaining < LEASE_MS - toleranceMs;
    // A handler gets its whole run timeout, but never outlasts a lease that another worker may get.
    endsAt = (isCapped ? Times.now() : askedAt) + remaining;
    extendAt = askedAt + EXTEND_MS;
  }

  /** The lease of a handler that ignores its loss must end, so that the job returns to its queue. */
  synchronized boolean needsExtension(long by) {
    return !isGone && extendAt <= by && (phase == Phase.ENDED || stop != Stop.LEASE_LOST);
  }

  synchronized void stopIfExpired(long now) {
    if (isGone || now >= endsAt) stop(isCapped ? Stop.TIMEOUT : Stop.LEASE_LOST);
  }

  /** Interrupts the handler. The first reason stays. */
  synchronized void stop(Stop reason) {
    if (stop != null || phase == Phase.ENDED) return;
    stop = reason;
    stoppedAt = Times.now();
    if (thread != null) thread.interrupt();
  }

  synchronized @Nullable Stop stopReason() {
    return stop;
  }

  /** Returns the time for which the handler has ignored a request to stop, or -1. */
  synchronized long overdueMs(long now) {
    return stop != null && phase == Phase.RUNNING ? now - stoppedAt : -1;
  }

  /** Ends an attempt that the executor has not begun. Returns false if it has begun or ended. */
  synchronized boolean withdraw() {
    if (phase != Phase.WAITING) return false;
    phase = Phase.ENDED;
    return true;
  }

  /** Binds the attempt to the current thread. Returns false if it was withdrawn. */
  synchronized boolean begin() {
    if (phase != Phase.WAITING) return false;
    phase = Phase.RUNNING;
    thread = Thread.currentThread();
    return true;
  }

  /** Returns false if the attempt was stopped before its handler could be called. */
  synchronized boolean callHandler() {
    isHandlerCalled = stop == null;
    return isHandlerCalled;
  }

  /** Frees the thread, and returns the outcome that counts. An interrupted handler may have returned early, so its own does not. */
  synchronized Ending end(Ending own) {
    if (phase == Phase.RUNNING && stop != null) Thread.interrupted();
    phase = Phase.ENDED;
    thread = null;
    return stop == null ? own : stopped();
  }

  /** Returns the outcome of a stopped attempt. A timeout must count as an attempt, or the job would run for ever. */
  synchronized Ending stopped() {
    if (stop == Stop.TIMEOUT) return Ending.fail("TIMEOUT", "the run timeout has passed", true);
    return isHandlerCalled ? new Ending.Release("the worker has stopped the handler: " + stop) : Ending.NOT_STARTED;
  }

  /** Returns true for the first caller, which then sends the only outcome. */
  synchronized boolean claimOutcome() {
    boolean isFirst = !hasOutcome;
    hasOutcome = true;
    return isFirst;
  }
}
