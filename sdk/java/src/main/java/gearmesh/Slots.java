package gearmesh;

import gearmesh.v1.Assignment;
import gearmesh.v1.LeaseJobsRequest;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/**
 * Counts the attempts of a worker, and lends out its one request for more. Only that request brings jobs, and it asks only for free
 * slots, so the handlers never exceed the concurrency. Its id changes only after it has brought jobs: until then, a repetition returns
 * the leases of a try whose answer was lost.
 */
final class Slots {
  private static final int BATCH_MAX = 1_000;

  private final int concurrency;
  private final LeaseJobsRequest.Builder request;
  /** Attempts that wait for the executor or run. */
  private final Set<Attempt> busy = new HashSet<>();
  /** Attempts whose outcome has no answer yet. At most twice the concurrency, which stops the leasing under back pressure. */
  private final Set<Attempt> held = new HashSet<>();
  private boolean isLent;
  /** True while calls with outcomes carry the request, so that the poller makes none. */
  private boolean isCarried;
  private boolean isClosing;
  private long pausedUntil;

  Slots(int concurrency, LeaseJobsRequest.Builder request) {
    this.concurrency = concurrency;
    this.request = request.setRequestId(UUID.randomUUID().toString());
  }

  /** Waits for free slots, and lends the request. Returns null when the worker closes. */
  synchronized @Nullable LeaseJobsRequest awaitRequest() throws InterruptedException {
    while (!isClosing) {
      long pauseMs = pausedUntil - Times.now();
      LeaseJobsRequest lent = isCarried ? null : lend();
      if (lent != null) return lent;
      // 0 waits without a limit.
      wait(Math.max(0, pauseMs));
    }
    return null;
  }

  synchronized void carry(boolean on) {
    isCarried = on;
    changed();
  }

  synchronized void free(Attempt attempt) {
    busy.remove(attempt);
    changed();
  }

  /** Returns the request, or null if it is lent or no slot is free. {@link #fill} must follow. */
  synchronized @Nullable LeaseJobsRequest lend() {
    // While the id stays, no slot is filled. A repetition may return as many jobs as any earlier try has asked for.
    int free = Math.max(request.getMaxJobs(), Math.min(concurrency - busy.size(), 2 * concurrency - held.size()));
    if (isLent || isClosing || free <= 0 || Times.now() < pausedUntil) return null;
    isLent = true;
    return request.setMaxJobs(Math.min(free, BATCH_MAX)).build();
  }

  /** Takes the request back, and gives each of its jobs a slot. */
  synchronized List<Attempt> fill(List<Assignment> jobs) {
    List<Attempt> attempts = jobs.stream().map(Attempt::new).toList();
    busy.addAll(attempts);
    held.addAll(attempts);
    if (!jobs.isEmpty()) request.clearMaxJobs().setRequestId(UUID.randomUUID().toString());
    isLent = false;
    changed();
    return attempts;
  }

  synchronized void settled(Attempt attempt) {
    held.remove(attempt);
    changed();
  }

  /** Wakes only those who can act, because this runs twice for each job. */
  private void changed() {
    if (isClosing || (!isLent && !isCarried)) notifyAll();
  }

  synchronized void pause(long ms) {
    pausedUntil = Times.now() + ms;
  }

  synchronized List<Attempt> held() {
    return List.copyOf(held);
  }

  synchronized List<Attempt> busy() {
    return List.copyOf(busy);
  }

  synchronized boolean isClosing() {
    return isClosing;
  }

  synchronized void close() {
    isClosing = true;
    notifyAll();
  }

  /** After {@link #close}: returns the request for a last repetition, or null if no try can have leased a job. */
  synchronized @Nullable LeaseJobsRequest lastRequest() throws InterruptedException {
    while (isLent) wait();
    // A repetition returns all leases of its id. The limit only applies if there are none.
    return request.getMaxJobs() == 0 ? null : request.setMaxJobs(1).build();
  }

  /** Waits until all outcomes have an answer, at most until the given time. */
  synchronized void awaitSettled(long until) throws InterruptedException {
    for (long left = until - Times.now(); left > 0 && !held.isEmpty(); left = until - Times.now()) wait(left);
  }
}
