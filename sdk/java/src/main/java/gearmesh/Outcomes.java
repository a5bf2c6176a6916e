package gearmesh;

import static gearmesh.Nodes.LOG;

import gearmesh.v1.Assignment;
import gearmesh.v1.LeaseJobsRequest;
import gearmesh.v1.ReportOutcomesRequest;
import gearmesh.v1.ReportOutcomesResponse;
import gearmesh.v1.WorkerServiceGrpc;
import io.grpc.Channel;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.Executor;
import java.util.concurrent.RejectedExecutionException;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * Sends the outcomes of a worker on its own threads, which no handler interrupts and no full executor holds up. One call is in flight,
 * and the next one takes whatever has finished meanwhile. An outcome that such a call does not confirm continues as a single
 * {@link Report}, which has the rules for rejections.
 */
final class Outcomes {
  private static final int BATCH_MAX = 1_000;
  private static final int BATCH_BYTES = 1 << 20;
  /** Time for which a call is repeated, and for which outcomes are then sent singly. A proxy may not pass the call on. */
  private static final long TRIAL_MS = 30_000;

  private final Nodes nodes;
  /** Also the lock of the fields below, so that a slot becomes free together with the arrival of its outcome. */
  private final Slots slots;
  private final Executor threads;
  private final Consumer<List<Assignment>> onNext;
  private final Queue<Report> ready = new ArrayDeque<>();
  private boolean isSending;
  private long singlyUntil;

  Outcomes(Nodes nodes, Slots slots, Executor threads, Consumer<List<Assignment>> onNext) {
    this.nodes = nodes;
    this.slots = slots;
    this.threads = threads;
    this.onNext = onNext;
  }

  /** Frees the slot of an attempt, and sends its outcome after one try to send its last progress. It never waits. */
  void add(Attempt attempt, Ending ending) {
    var report = new Report(nodes, attempt, ending);
    if (attempt.progress.get() == null) {
      send(report);
      return;
    }
    slots.free(attempt);
    boolean hasBegun = start(() -> {
      try {
        Leases.sendProgress(nodes, attempt);
      } finally {
        send(report);
      }
    });
    if (!hasBegun) send(report);
  }

  private void send(Report report) {
    boolean joins;
    synchronized (slots) {
      joins = report.isOneMessage() && Times.now() >= singlyUntil;
      if (joins) {
        ready.add(report);
        if (!isSending) slots.carry(true);
      }
      slots.free(report.attempt);
      if (joins && isSending) return;
      isSending |= joins;
    }
    if (!joins) sendSingly(report);
    else if (!start(this::sendAll)) giveUp(List.of());
  }

  private void sendAll() {
    for (;;) {
      LeaseJobsRequest next;
      synchronized (slots) {
        isSending = !ready.isEmpty();
        slots.carry(isSending);
        if (!isSending) return;
        next = slots.lend();
      }
      var batch = new Batch(next);
      ReportOutcomesResponse response;
      try {
        response = new Call(nodes, TRIAL_MS).repeating(batch::repeats).run(batch::send);
      } catch (RuntimeException | Error e) {
        LOG.debug("outcomes are sent singly for a while", e);
        giveUp(batch.reports);
        batch.returnNext(List.of());
        return;
      }
      for (int i = 0; i < batch.reports.size(); i++) {
        if (response.getResults(i).hasError()) sendSingly(batch.reports.get(i));
        else slots.settled(batch.reports.get(i).attempt);
      }
      batch.returnNext(response.getNext().getAssignmentsList());
    }
  }

  private void giveUp(List<Report> sent) {
    var all = new ArrayList<>(sent);
    synchronized (slots) {
      all.addAll(ready);
      ready.clear();
      singlyUntil = Times.now() + TRIAL_MS;
      isSending = false;
      slots.carry(false);
    }
    all.forEach(this::sendSingly);
  }

  private void sendSingly(Report report) {
    boolean hasBegun = start(() -> {
      try {
        report.deliver();
      } finally {
        slots.settled(report.attempt);
      }
    });
    if (hasBegun) return;
    LOG.warn("the outcome of job {} was not sent, because the worker has closed or has no thread", report.attempt.job.getJobId());
    slots.settled(report.attempt);
  }

  private boolean start(Runnable task) {
    try {
      threads.execute(task);
      return true;
    } catch (RejectedExecutionException | OutOfMemoryError e) {
      return false;
    }
  }

  /** One call. Each try adds the outcomes that have become ready. */
  private final class Batch {
    final List<Report> reports = new ArrayList<>();
    private final ReportOutcomesRequest.Builder request = ReportOutcomesRequest.newBuilder().setNamespace(nodes.namespace);
    private int bytes;

    /** {@code next} is the worker's request for more jobs, which only the first try carries. */
    Batch(@Nullable LeaseJobsRequest next) {
      if (next != null) request.setNext(next);
    }

    ReportOutcomesResponse send(Channel channel) {
      synchronized (slots) {
        while (!ready.isEmpty() && reports.size() < BATCH_MAX && bytes < BATCH_BYTES) {
          Report report = ready.remove();
          reports.add(report);
          var outcome = report.toOutcome();
          request.addOutcomes(outcome);
          bytes += outcome.getSerializedSize();
        }
      }
      var response = WorkerServiceGrpc.newBlockingStub(channel).reportOutcomes(request.build());
      if (response.getResultsCount() != reports.size()) throw new IllegalStateException("the response lacks results");
      return response;
    }

    boolean repeats(GearmeshException error) {
      // The failed try may have leased jobs, which the poller must fetch before their leases end.
      slots.carry(false);
      returnNext(List.of());
      return Call.isTemporary(error);
    }

    void returnNext(List<Assignment> jobs) {
      if (!request.hasNext()) return;
      request.clearNext();
      onNext.accept(jobs);
    }
  }
}
