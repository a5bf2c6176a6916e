package gearmesh;

import static gearmesh.ScriptedNode.refusal;
import static gearmesh.ScriptedNode.status;
import static gearmesh.ScriptedNode.until;
import static org.junit.jupiter.api.Assertions.*;

import gearmesh.GearmeshException.Outcome;
import gearmesh.v1.*;
import io.grpc.Context;
import io.grpc.Status;
import io.grpc.Status.Code;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.function.Consumer;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

class ConcurrentSubmissionsTest {
  private static final JobType<String, String> F = JobType.of("f", String.class, String.class);

  private record Caller(Thread thread, FutureTask<Ticket<String>> ticket) {}

  private final ScriptedNode node = new ScriptedNode();
  private final ThreadLocal<String> token = ThreadLocal.withInitial(() -> "usual");
  private final Gearmesh client = node.client(Gearmesh.builder(), token::get);
  /** Calls with a higher number are not answered. */
  private volatile int answered;
  private volatile Consumer<SubmitJobsRequest> judge = request -> {};

  ConcurrentSubmissionsTest() throws IOException {
    node.submission = spec -> textOf(spec).equals("full") ? SubmitResult.newBuilder().setError(status(Code.RESOURCE_EXHAUSTED, "LIMIT_REACHED")).build()
        : SubmitResult.newBuilder().setJobId(textOf(spec)).build();
    node.hook = request -> {
      until(() -> node.requests.indexOf(request) < answered);
      judge.accept((SubmitJobsRequest) request);
    };
  }

  @AfterEach
  void close() {
    answered = Integer.MAX_VALUE;
    node.close();
  }

  private static String textOf(JobSpec spec) {
    return spec.getPayload().toStringUtf8().replace("\"", "");
  }

  private List<List<String>> calls() {
    return node.all(SubmitJobsRequest.class).stream().map(one -> one.getJobsList().stream().map(spec -> textOf(spec)).toList()).toList();
  }

  private static Caller start(Callable<Ticket<String>> call) {
    var task = new FutureTask<>(call);
    var thread = new Thread(task);
    thread.start();
    return new Caller(thread, task);
  }

  private void occupyBothCalls() throws Exception {
    for (int i = 1; i <= 2; i++) {
      start(() -> client.submit(F, "ahead"));
      node.await(SubmitJobsRequest.class, i);
    }
  }

  private Caller waiting(Callable<Ticket<String>> call) {
    Caller caller = start(call);
    until(() -> caller.thread.getState() == Thread.State.TIMED_WAITING);
    return caller;
  }

  private Caller waiting(String text) {
    return waiting(() -> client.submit(F, text));
  }

  private static GearmeshException errorOf(Future<?> ticket) {
    return assertInstanceOf(GearmeshException.class, assertThrows(ExecutionException.class, ticket::get).getCause());
  }

  @Test
  void threadsShareACallAndKeepTheirOwnResults() throws Exception {
    occupyBothCalls();
    var callers = List.of(waiting("a"), waiting("full"), waiting("b"));
    answered = 9;
    assertEquals(List.of("a", "b"), List.of(callers.get(0).ticket.get().id(), callers.get(2).ticket.get().id()));
    var error = errorOf(callers.get(1).ticket);
    assertEquals(List.of("LIMIT_REACHED", Outcome.NOT_APPLIED), List.of(error.reason(), error.outcome()));
    assertEquals(List.of(List.of("a", "full", "b")), calls().subList(2, calls().size()));
  }

  @Test
  void aThreadThatLeavesKnowsWhetherItsJobWasSentAndStopsNoOther() throws Exception {
    occupyBothCalls();
    var context = Context.current().withCancellation();
    Caller early = waiting("early");
    Caller cancelled = waiting(() -> context.call(() -> client.submit(F, "cancelled")));
    Caller late = waiting("late");
    Caller patient = waiting("patient");
    early.thread.interrupt();
    context.cancel(null);
    assertEquals(List.of(Outcome.NOT_APPLIED, Outcome.NOT_APPLIED), List.of(errorOf(early.ticket).outcome(), errorOf(cancelled.ticket).outcome()));
    answered = 2;
    String id = node.await(SubmitJobsRequest.class, 3).getJobs(0).getId();
    late.thread.interrupt();
    assertEquals(List.of(Outcome.UNKNOWN, id), List.of(errorOf(late.ticket).outcome(), errorOf(late.ticket).jobId()));
    answered = 9;
    assertEquals("patient", patient.ticket.get().id());
    assertEquals(List.of("late", "patient"), calls().get(2));
  }

  @Test
  void theRejectionOfASharedCallHitsOnlyItsCause() throws Exception {
    judge = request -> {
      if (request.getJobsList().stream().anyMatch(spec -> textOf(spec).equals("denied"))) throw refusal(Code.PERMISSION_DENIED, "PERMISSION_DENIED");
    };
    occupyBothCalls();
    var callers = List.of(waiting("denied"), waiting("allowed"));
    answered = 9;
    assertEquals(Outcome.NOT_APPLIED, errorOf(callers.get(0).ticket).outcome());
    assertEquals("allowed", callers.get(1).ticket.get().id());
  }

  @Test
  void aLostAnswerIsRepeatedWithTheSameIdsAndMakesALaterRejectionUnknown() throws Exception {
    judge = request -> {
      if (request.getJobsCount() == 2 && node.requests.size() == 3) throw Status.UNAVAILABLE.asRuntimeException();
    };
    occupyBothCalls();
    var callers = List.of(waiting("a"), waiting("full"));
    answered = 9;
    assertEquals("a", callers.get(0).ticket.get().id());
    assertEquals(Outcome.UNKNOWN, errorOf(callers.get(1).ticket).outcome());
    var specs = node.all(SubmitJobsRequest.class).stream().flatMap(one -> one.getJobsList().stream()).toList();
    assertEquals(List.of(6, 4L), List.of(specs.size(), specs.stream().distinct().count()));
  }

  @Test
  void noJobTravelsWithTheTokenOfAnotherThread() throws Exception {
    occupyBothCalls();
    start(() -> {
      token.set("other");
      return client.submit(F, "own");
    });
    node.await(SubmitJobsRequest.class, 3);
    assertEquals(List.of("Bearer usual", "Bearer usual", "Bearer other"), node.tokens);
  }

  @Test
  void futuresKeepTheirOrderAndTheirOwnErrorsAndCloseWaitsForThem() throws Exception {
    var futures = new ArrayList<>(List.of(client.submitAsync(F, "first")));
    node.await(SubmitJobsRequest.class, 1);
    var texts = IntStream.range(0, 1_500).mapToObj(i -> i == 7 ? "full" : "" + i).toList();
    for (String text : texts) futures.add(client.submitAsync(F, text));
    client.submitAsync(F, "withdrawn").cancel(false);
    assertFalse(futures.get(0).isDone());
    answered = 9;
    client.close();
    assertEquals(List.of(List.of("first"), texts.subList(0, 1_000), texts.subList(1_000, 1_500)), calls());
    assertEquals("LIMIT_REACHED", errorOf(futures.get(8)).reason());
    assertEquals("1499", futures.get(1_500).get().id());
    assertEquals("CLOSED", errorOf(client.submitAsync(F, "late")).reason());
  }

  @Test
  void actionsThatWaitForOtherFuturesBlockNoSubmissionAndCloseWaitsForThem() {
    var all = IntStream.range(0, 200).mapToObj(i -> client.submitAsync(F, "a").thenApply(first -> client.submitAsync(F, "b").join().id())).toList();
    answered = Integer.MAX_VALUE;
    client.close();
    for (CompletableFuture<String> second : all) assertEquals("b", second.getNow("open"));
  }

  @Test
  void anActionCanCloseTheClient() throws Exception {
    var closed = client.submitAsync(F, "a").thenRun(client::close);
    answered = 9;
    closed.get();
  }

  @Test
  void aFullBufferHoldsTheCallerAndLosesNoJob() throws Exception {
    var futures = new CopyOnWriteArrayList<CompletableFuture<?>>();
    Caller caller = waiting(() -> {
      for (int i = 0; i < 100; i++) futures.add(client.submitAsync(F, "x".repeat(200_000)));
      return null;
    });
    assertEquals(84, futures.size());
    answered = Integer.MAX_VALUE;
    caller.ticket.get();
    for (var future : futures) future.get();
  }

  @Test
  void aYoungerFutureOutlastsTheBatchOfAnOlderOne() throws Exception {
    Gearmesh hasty = node.client(Gearmesh.builder().timeout(Duration.ofSeconds(10)), null);
    judge = request -> {
      if (request.getJobsList().stream().anyMatch(spec -> textOf(spec).equals("old"))) throw Status.UNAVAILABLE.asRuntimeException();
    };
    var ahead = hasty.submitAsync(F, "ahead");
    node.await(SubmitJobsRequest.class, 1);
    var old = hasty.submitAsync(F, "old");
    Thread.sleep(5_000);
    var young = hasty.submitAsync(F, "young");
    answered = Integer.MAX_VALUE;
    assertEquals(Outcome.UNKNOWN, errorOf(old).outcome());
    assertEquals(List.of("ahead", "young"), List.of(ahead.get().id(), young.get().id()));
    assertTrue(calls().contains(List.of("old", "young")));
  }

  @Test
  void aFutureEndsAfterTheTimeoutWithItsOutcome() throws Exception {
    Gearmesh hasty = node.client(Gearmesh.builder().timeout(Duration.ofMillis(1_000)), null);
    var error = errorOf(hasty.submitAsync(F, "a"));
    assertEquals(List.of(Outcome.UNKNOWN, node.await(SubmitJobsRequest.class, 1).getJobs(0).getId()), List.of(error.outcome(), error.jobId()));
  }
}
