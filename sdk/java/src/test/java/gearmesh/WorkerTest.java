package gearmesh;

import static gearmesh.ScriptedNode.refusal;
import static org.junit.jupiter.api.Assertions.*;

import gearmesh.v1.*;
import io.grpc.Context;
import io.grpc.Status;
import io.grpc.Status.Code;
import java.io.IOException;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

class WorkerTest {
  private static final JobType<String, String> F = JobType.of("f", String.class, String.class);

  private final ScriptedNode node = new ScriptedNode();
  private final Gearmesh client = node.client(Gearmesh.builder(), null);
  private final Semaphore begun = new Semaphore(0);
  private final CountDownLatch gate = new CountDownLatch(1);
  private final LinkedBlockingQueue<JobContext.Stop> stops = new LinkedBlockingQueue<>();

  WorkerTest() throws IOException {}

  @AfterEach
  void close() {
    gate.countDown();
    node.close();
  }

  /** Waits for the gate. After an interruption, it returns as if it had succeeded. */
  private String swallowing(String text, JobContext job) {
    begun.release();
    try {
      gate.await();
    } catch (InterruptedException e) {
      stops.add(job.stopReason());
    }
    return text;
  }

  private static LeaseStatus remaining(long ms) {
    return LeaseStatus.newBuilder().setRemaining(Times.proto(ms)).build();
  }

  @Test
  void leasesInBatchesAndWithOutcomesAndNeverExceedsItsConcurrency() throws Exception {
    var running = new AtomicInteger();
    var most = new AtomicInteger();
    var full = new CountDownLatch(4);
    for (int i = 0; i < 200; i++) node.add("job " + i);
    client.worker(4).handle(F, (text, job) -> {
      most.accumulateAndGet(running.incrementAndGet(), Math::max);
      full.countDown();
      full.await();
      Thread.sleep(1);
      running.decrementAndGet();
      return text;
    }).start();
    node.await(CompleteJobRequest.class, 200);
    assertEquals(4, most.get());
    assertEquals(4, node.await(LeaseJobsRequest.class, 1).getMaxJobs());
    assertEquals(200, node.all(CompleteJobRequest.class).stream().map(CompleteJobRequest::getJobId).distinct().count());
    assertTrue(node.all(ReportOutcomesRequest.class).stream().anyMatch(ReportOutcomesRequest::hasNext));
  }

  @Test
  void keepsResultsAndTheirLeasesUnderBackPressureAndStopsLeasing() throws Exception {
    var calls = new AtomicInteger();
    node.hook = request -> {
      if (request instanceof CompleteJobRequest) throw refusal(Code.RESOURCE_EXHAUSTED, "LIMIT_REACHED");
    };
    for (int i = 0; i < 5; i++) node.add("job " + i);
    client.worker(1).handle(F, (text, job) -> text + calls.incrementAndGet()).start();
    assertTrue(node.await(ExtendLeasesRequest.class, 1).getLeaseTokensList().contains(1L));
    assertTrue(calls.get() <= 2);
    var accepted = new LinkedBlockingQueue<String>();
    node.hook = request -> {
      if (request instanceof CompleteJobRequest outcome) accepted.add(outcome.getJobId());
    };
    var ids = List.of(accepted.take(), accepted.take(), accepted.take(), accepted.take(), accepted.take());
    assertEquals(5, ids.stream().distinct().count());
    assertEquals(5, calls.get());
    assertEquals(List.of(), node.all(FailJobRequest.class));
  }

  @Test
  void fetchesTheJobOfAnOutcomeWhoseAnswerWasLost() throws Exception {
    var isFirst = new AtomicBoolean(true);
    node.hook = request -> {
      if (request instanceof CompleteJobRequest && isFirst.getAndSet(false)) throw Status.UNAVAILABLE.asRuntimeException();
    };
    node.add("a");
    node.add("b");
    client.worker(1).handle(F, (text, job) -> text).start();
    node.await(CompleteJobRequest.class, 3);
    assertTrue(node.await(ReportOutcomesRequest.class, 1).hasNext());
    assertEquals(List.of("a", "a", "b"), node.all(CompleteJobRequest.class).stream().map(CompleteJobRequest::getJobId).sorted().toList());
  }

  @Test
  void namesItsAtMostOnceFunctionsInEachRequestAndStartsNoSecondAttempt() throws Exception {
    node.add("again", job -> job.setAttempt(2));
    var once = F.with(new JobOptions().and(spec -> spec.setKey(null)).atMostOnce().runTimeout(Duration.ofSeconds(7)));
    client.worker(1).handle(once, this::swallowing).handle(JobType.of("g", String.class, String.class), this::swallowing).start();
    FailJobRequest failure = node.await(FailJobRequest.class, 1);
    assertEquals("INTERRUPTED", failure.getError().getCode());
    assertFalse(failure.getRetryable());
    assertEquals(0, begun.availablePermits());
    assertEquals(List.of("f"), node.await(LeaseJobsRequest.class, 1).getAtMostOnceList());
    assertEquals(List.of("f"), node.await(ReportOutcomesRequest.class, 1).getNext().getAtMostOnceList());
    var policy = WorkerPolicy.newBuilder().setFunction("f").setRetry(RetryPolicy.getDefaultInstance()).setRunTimeout(Times.proto(7_000));
    assertEquals(List.of(policy.build()), node.await(LeaseJobsRequest.class, 1).getPoliciesList());
  }

  @Test
  void namesAnotherFunctionAsTheHandlerOfFailuresInEachRequest() throws Exception {
    node.add("a");
    client.worker(1).handle(F.onFailure("page"), (text, job) -> text).start();
    assertEquals("page", node.await(LeaseJobsRequest.class, 1).getPolicies(0).getOnFailure());
    assertEquals("page", node.await(ReportOutcomesRequest.class, 1).getNext().getPolicies(0).getOnFailure());
    var page = JobType.of("page", FailedJob.class, Void.class);
    String expected = "onFailure of page: expected the name of another function, not ";
    assertEquals(expected + "\"page\"", assertThrows(IllegalArgumentException.class, () -> page.onFailure(page)).getMessage());
    assertEquals(expected + "\"\"", assertThrows(IllegalArgumentException.class, () -> page.onFailure("")).getMessage());
  }

  @Test
  void returnsTheJobOfThePollThatItCancelsAtItsEnd() throws Exception {
    node.add("unsent");
    node.hook = request -> {
      if (!(request instanceof LeaseJobsRequest poll) || !poll.hasWait()) return;
      while (!Context.current().isCancelled()) LockSupport.parkNanos(1_000_000);
      throw Status.CANCELLED.asRuntimeException();
    };
    Worker worker = client.worker(1).handle(F, this::swallowing).start();
    node.await(LeaseJobsRequest.class, 1);
    worker.close();
    assertEquals("NOT_STARTED", node.all(ReleaseJobRequest.class).get(0).getReason());
    assertEquals(0, begun.availablePermits());
  }

  @Test
  void letsAJobFinishAtItsEndAndTakesNoOther() throws Exception {
    node.add("running");
    node.add("waiting");
    Worker worker = client.worker(1).handle(F, this::swallowing).start();
    begun.acquire();
    worker.stopLeasing();
    var closed = CompletableFuture.runAsync(client::close);
    gate.countDown();
    closed.get();
    assertEquals(List.of("running"), node.all(CompleteJobRequest.class).stream().map(CompleteJobRequest::getJobId).toList());
    assertEquals(List.of(), node.all(ReleaseJobRequest.class));
  }

  @Test
  void releasesAJobWhoseHandlerReturnsAfterItsInterruption() throws Exception {
    node.add("a");
    Worker worker = client.worker(1).closeTimeout(Duration.ZERO).handle(F, this::swallowing).start();
    begun.acquire();
    worker.close();
    assertEquals(JobContext.Stop.CLOSING, stops.take());
    assertNotEquals("NOT_STARTED", node.await(ReleaseJobRequest.class, 1).getReason());
    assertEquals(List.of(), node.all(CompleteJobRequest.class));
  }

  @Test
  void stopsACancelledJob() throws Exception {
    node.add("a");
    client.worker(1).handle(F, this::swallowing).start();
    begun.acquire();
    node.extension = token -> LeaseExtension.newBuilder().setLease(remaining(15_000).toBuilder().setCancelRequested(true)).build();
    assertEquals(JobContext.Stop.CANCELLED, stops.take());
    node.await(ReleaseJobRequest.class, 1);
    assertEquals(List.of(), node.all(CompleteJobRequest.class));
  }

  @Test
  void usesTheLateAnswerToAnExtension() throws Exception {
    var isFirst = new AtomicBoolean(true);
    node.extension = token -> LeaseExtension.newBuilder().setLease(remaining(15_000).toBuilder().setCancelRequested(isFirst.getAndSet(false))).build();
    node.hook = request -> {
      while (request instanceof ExtendLeasesRequest && node.all(ExtendLeasesRequest.class).size() < 2) LockSupport.parkNanos(1_000_000);
    };
    node.add("a");
    client.worker(1).handle(F, this::swallowing).start();
    node.await(ReleaseJobRequest.class, 1);
    assertEquals(JobContext.Stop.CANCELLED, stops.take());
  }

  @Test
  void countsARunTimeoutAsAnAttempt() throws Exception {
    node.add("a");
    client.worker(1).handle(F, this::swallowing).start();
    begun.acquire();
    node.extension = token -> LeaseExtension.newBuilder().setLease(remaining(1)).build();
    assertEquals(JobContext.Stop.TIMEOUT, stops.take());
    assertEquals("TIMEOUT", node.await(FailJobRequest.class, 1).getError().getCode());
    assertTrue(node.await(FailJobRequest.class, 1).getRetryable());
  }

  @Test
  void stopsAHandlerWhenItsLeaseEndsWithoutAnAnswer() {
    var attempt = new Attempt(Assignment.newBuilder().setLease(remaining(Attempt.LEASE_MS)).build());
    attempt.stopIfExpired(attempt.receivedAt + Attempt.LEASE_MS - 1);
    assertNull(attempt.stopReason());
    attempt.stopIfExpired(attempt.receivedAt + Attempt.LEASE_MS);
    assertEquals(JobContext.Stop.LEASE_LOST, attempt.stopReason());
    assertFalse(attempt.needsExtension(Long.MAX_VALUE));
  }

  @Test
  void snoozesAHangingJobThatWouldTakeTheLastSlot() throws Exception {
    client.worker(3).handle(F, (text, job) -> {
      while (gate.getCount() > 0) {
        node.extension = token -> LeaseExtension.newBuilder().setError(ScriptedNode.status(Code.FAILED_PRECONDITION, "LEASE_LOST")).build();
        swallowing(text, job);
      }
      return text;
    }).start();
    for (int i = 0; i < 2; i++) {
      node.add("hangs");
      assertEquals(JobContext.Stop.LEASE_LOST, stops.take());
    }
    node.add("hangs");
    assertEquals("hangs", node.await(SnoozeJobRequest.class, 1).getJobId());
    assertEquals("the handlers of 2 earlier attempts still run on this worker, so it starts no further one\n",
        node.await(AppendLogRequest.class, 1).getText());
  }

  @Test
  void keepsTheLastSlotFromAHangingJob() {
    var busy = new HashSet<Attempt>();
    for (String id : List.of("hangs", "hangs", "other")) {
      var attempt = new Attempt(Assignment.newBuilder().setJobId(id).build());
      attempt.begin();
      attempt.stop(JobContext.Stop.TIMEOUT);
      assertTrue(Thread.interrupted());
      busy.add(attempt);
    }
    var next = new Attempt(Assignment.newBuilder().setJobId("hangs").build());
    busy.add(next);
    assertNull(Worker.refusal(new Attempt(Assignment.newBuilder().setJobId("other").build()), busy, 2));
    assertNull(Worker.refusal(next, busy, 4));
    assertEquals(60_000, assertInstanceOf(Ending.Snooze.class, Worker.refusal(next, busy, 3)).delayMs());

    var unnoticed = new Attempt(Assignment.newBuilder().setJobId("hangs").build());
    unnoticed.begin();
    busy.add(unnoticed);
    assertNotNull(Worker.refusal(next, busy, 4));
  }

  @Test
  void returnsAJobThatItsExecutorRejectsAndContinues() throws Exception {
    var isFull = new AtomicBoolean(true);
    node.add("rejected");
    node.add("next");
    client.worker(1).executor(task -> {
      if (isFull.getAndSet(false)) throw new RejectedExecutionException();
      new Thread(task).start();
    }).handle(F, (text, job) -> text).start();
    assertEquals("NOT_STARTED", node.await(ReleaseJobRequest.class, 1).getReason());
    assertEquals("next", node.await(CompleteJobRequest.class, 1).getJobId());
  }

  @Test
  void returnsAJobThatItsExecutorNeverBegins() throws Exception {
    var tasks = new LinkedBlockingQueue<Runnable>();
    node.add("queued");
    client.worker(1).executor(tasks::add).handle(F, this::swallowing).start();
    assertEquals("NOT_STARTED", node.await(ReleaseJobRequest.class, 1).getReason());
    tasks.take().run();
    assertEquals(0, begun.availablePermits());
  }

  @Test
  void reportsWhatAHandlerThrowsInSingleCalls() throws Exception {
    node.lacksReportOutcomes = true;
    reportsWhatAHandlerThrows();
  }

  @Test
  void reportsWhatAHandlerThrows() throws Exception {
    client.worker(1).handle(F, (text, job) -> switch (text) {
      case "error" -> throw new AssertionError("outer", new IOException("inner"));
      case "permanent" -> throw new IllegalStateException(JobFailure.permanent("NO_FILE", "gone"));
      case "later" -> throw JobFailure.retryAfter(Duration.ofSeconds(7), "busy");
      case "snooze" -> throw JobFailure.snooze(Duration.ofSeconds(9));
      default -> {
        Thread.currentThread().interrupt();
        yield "partial";
      }
    }).start();
    node.add("error");
    FailJobRequest error = node.await(FailJobRequest.class, 1);
    assertEquals(List.of("AssertionError", "outer: inner", true), List.of(error.getError().getCode(), error.getError().getMessage(), error.getRetryable()));
    assertTrue(error.getError().getStack().matches("(?s).*WorkerTest.*Caused by: java.io.IOException.*"));
    node.add("permanent");
    assertEquals("NO_FILE", node.await(FailJobRequest.class, 2).getError().getCode());
    assertFalse(node.await(FailJobRequest.class, 2).getRetryable());
    node.add("later");
    assertEquals(7, node.await(FailJobRequest.class, 3).getRetryAfter().getSeconds());
    node.add("interrupted");
    assertEquals("InterruptedException", node.await(FailJobRequest.class, 4).getError().getCode());
    node.add("{", job -> job.setContentType("application/json"));
    assertEquals("INVALID_INPUT", node.await(FailJobRequest.class, 5).getError().getCode());
    assertFalse(node.await(FailJobRequest.class, 5).getRetryable());
    node.add("snooze");
    assertEquals(9, node.await(SnoozeJobRequest.class, 1).getDelay().getSeconds());
  }

  @Test
  void completesAJobWhoseResultCannotTravel() throws Exception {
    node.add("a");
    client.worker(1).handle(JobType.of("f", String.class, Object.class), (text, job) -> new Object()).start();
    assertEquals(Content.INVALID_RESULT, node.await(CompleteJobRequest.class, 1).getResultContentType());
    assertEquals(List.of(), node.all(FailJobRequest.class));
  }

  @Test
  void sendsProgressBeforeTheOutcomeAndFailsAJobIfEachResultIsRejected() throws Exception {
    node.hook = request -> {
      if (request instanceof CompleteJobRequest) throw refusal(Code.INVALID_ARGUMENT, "INVALID_FIELD");
    };
    node.add("a");
    client.worker(1).handle(F, (text, job) -> {
      job.progress(3, 4, "rows");
      return text;
    }).start();
    assertFalse(node.await(FailJobRequest.class, 1).getRetryable());
    assertEquals(3, node.await(ReportProgressRequest.class, 1).getProgress().getNumerator());
  }
}
