package gearmesh;

import static java.util.concurrent.TimeUnit.MILLISECONDS;

import gearmesh.v1.JobServiceGrpc;
import gearmesh.v1.JobSpec;
import gearmesh.v1.SubmitJobsRequest;
import gearmesh.v1.SubmitJobsResponse;
import io.grpc.Context;
import io.grpc.ManagedChannel;
import io.grpc.Status;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/**
 * Lets threads that submit single jobs at the same time share their calls, because a call costs a node more than a job. Only one try is
 * shared: each thread keeps its own {@link Call}, and with it its timeout, its repetitions and its interruption. An instance serves one
 * connection and one token.
 */
final class SharedCalls {
  /** With one call, a node would idle while its answer travels. */
  private static final int CALLS = 2;
  /** A larger job has its own call. */
  private static final int JOB_BYTES = 16 << 10;
  private static final int BATCH_MAX = 1_000;
  private static final int BATCH_BYTES = 256 << 10;

  /** The answer is null if the job needs its own call. */
  private record Waiter(Call.Try attempt, JobSpec job, long endsAt, CompletableFuture<@Nullable SubmitJobsResponse> answer) {}

  private final String namespace;
  private final ManagedChannel channel;
  private final String token;
  private final Queue<Waiter> waiting = new ArrayDeque<>();
  private int calls;

  SharedCalls(String namespace, Call.Try first) {
    this.namespace = namespace;
    channel = first.channel;
    token = first.token;
  }

  boolean serves(Call.Try attempt) {
    return attempt.channel == channel && attempt.token.equals(token);
  }

  /** Behaves like {@code submitJobs} of a blocking stub. */
  SubmitJobsResponse submit(Call.Try attempt, SubmitJobsRequest request) throws Exception {
    var stub = JobServiceGrpc.newBlockingStub(attempt);
    if (request.getJobsCount() != 1 || request.getSerializedSize() > JOB_BYTES) return stub.submitJobs(request);
    var waiter = new Waiter(attempt, request.getJobs(0), Times.now() + attempt.deadlineMs, new CompletableFuture<>());
    if (enter(waiter)) {
      try {
        return stub.submitJobs(request);
      } finally {
        sendWaiting();
      }
    }
    SubmitJobsResponse response = await(waiter);
    return response != null ? response : stub.withDeadlineAfter(waiter.endsAt - Times.now(), MILLISECONDS).submitJobs(request);
  }

  /** Returns true if the job may be sent at once. Otherwise it waits for the end of a call. */
  private synchronized boolean enter(Waiter waiter) {
    if (calls == CALLS) return !waiting.add(waiter);
    calls++;
    return true;
  }

  private @Nullable SubmitJobsResponse await(Waiter waiter) throws Exception {
    Context context = Context.current();
    Context.CancellationListener cancel = ended -> waiter.answer.completeExceptionally(Status.CANCELLED.asRuntimeException());
    context.addListener(cancel, Runnable::run);
    try {
      return waiter.answer.get(waiter.attempt.deadlineMs, MILLISECONDS);
    } catch (Exception e) {
      synchronized (this) {
        waiting.remove(waiter);
      }
      throw e;
    } finally {
      context.removeListener(cancel);
    }
  }

  /** Runs at the end of each call, and begins the next one. It never waits. */
  @SuppressWarnings("FutureReturnValueIgnored") // Each waiter has its own time limit.
  private void sendWaiting() {
    var batch = new ArrayList<Waiter>();
    synchronized (this) {
      for (int bytes = 0; !waiting.isEmpty() && batch.size() < BATCH_MAX && bytes < BATCH_BYTES; ) {
        Waiter waiter = waiting.remove();
        // A thread that gives up during the call cannot know its effect.
        waiter.attempt.isSent = true;
        batch.add(waiter);
        bytes += waiter.job.getSerializedSize();
      }
      if (batch.isEmpty()) {
        calls--;
        return;
      }
    }
    var request = SubmitJobsRequest.newBuilder().setNamespace(namespace);
    batch.forEach(waiter -> request.addJobs(waiter.job));
    var shared = new Call.Try(channel, batch.stream().mapToLong(Waiter::endsAt).max().orElseThrow() - Times.now());
    shared.token = token;
    var answer = new Answer<SubmitJobsResponse>();
    answer.whenComplete((response, thrown) -> {
      sendWaiting();
      if (thrown == null) divide(response, batch);
      else fail(thrown, shared, batch);
    });
    try {
      // The context of the present thread would cancel the call for all.
      Context.ROOT.run(() -> JobServiceGrpc.newStub(shared).submitJobs(request.build(), answer));
    } catch (RuntimeException e) {
      answer.onError(e);
    }
  }

  private static void divide(SubmitJobsResponse response, List<Waiter> batch) {
    SubmitJobsResponse empty = response.toBuilder().clearResults().build();
    boolean isWhole = response.getResultsCount() == batch.size();
    for (int i = 0; i < batch.size(); i++) {
      batch.get(i).answer.complete(isWhole ? empty.toBuilder().addResults(response.getResults(i)).build() : empty);
    }
  }

  /** A node can reject a whole call because of one job, for which the others must not pay. */
  private static void fail(Throwable thrown, Call.Try shared, List<Waiter> batch) {
    var error = GearmeshException.of(thrown instanceof Exception known ? known : new IllegalStateException(thrown));
    boolean needsOwnCalls = batch.size() > 1 && !error.isUnknown() && !Call.isTemporary(error);
    for (Waiter waiter : batch) {
      waiter.attempt.isSent = shared.isSent && !needsOwnCalls;
      if (needsOwnCalls) waiter.answer.complete(null);
      else waiter.answer.completeExceptionally(error);
    }
  }
}
