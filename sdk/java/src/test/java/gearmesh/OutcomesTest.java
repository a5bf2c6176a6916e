package gearmesh;

import static gearmesh.ScriptedNode.refusal;
import static gearmesh.ScriptedNode.until;
import static org.junit.jupiter.api.Assertions.*;

import gearmesh.v1.*;
import io.grpc.Status;
import io.grpc.Status.Code;
import java.io.IOException;
import java.lang.reflect.Field;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Executor;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.slf4j.MDC;
import org.slf4j.helpers.BasicMDCAdapter;

class OutcomesTest {
  private static final JobType<String, String> F = JobType.of("f", String.class, String.class);

  private final ScriptedNode node = new ScriptedNode();
  private final Gearmesh client = node.client(Gearmesh.builder(), null);
  private final CountDownLatch gate = new CountDownLatch(1);
  private final AtomicInteger ended = new AtomicInteger();
  /** Counts a task after it has handed over its outcome. */
  private final Executor counting = task -> new Thread(() -> {
    task.run();
    ended.incrementAndGet();
  }).start();

  OutcomesTest() throws IOException {}

  @AfterEach
  void close() {
    gate.countDown();
    node.close();
  }

  private List<Integer> sizes() {
    return node.all(ReportOutcomesRequest.class).stream().map(ReportOutcomesRequest::getOutcomesCount).toList();
  }

  /** Lets the job "first" end alone, and holds its call until all others have ended. */
  private void runBehindOneCall(List<String> others, Handler<String, String> handler) {
    var inner = node.hook;
    node.hook = request -> {
      if (request instanceof ReportOutcomesRequest) {
        gate.countDown();
        until(() -> ended.get() > others.size());
      }
      inner.accept(request);
    };
    node.add("first");
    others.forEach(node::add);
    client.worker(others.size() + 1).executor(counting).handle(F, (text, job) -> {
      if (text.equals("first")) return text;
      gate.await();
      return handler.handle(text, job);
    }).start();
  }

  @Test
  void sendsALoneOutcomeAtOnceAndJoinsAllKindsBehindIt() throws Exception {
    runBehindOneCall(List.of("done", "fail", "snooze"), (text, job) -> switch (text) {
      case "fail" -> throw new IOException();
      case "snooze" -> throw JobFailure.snooze(Duration.ofSeconds(1));
      default -> text;
    });
    var kinds = node.await(ReportOutcomesRequest.class, 2).getOutcomesList().stream().map(JobOutcome::getKind).sorted().toList();
    assertEquals(List.of(OutcomeKind.OUTCOME_KIND_COMPLETE, OutcomeKind.OUTCOME_KIND_FAIL, OutcomeKind.OUTCOME_KIND_SNOOZE), kinds);
    assertEquals(List.of(1, 3), sizes());
  }

  @Test
  void joinsAnOutcomeAfterOneTryToSendItsProgress() throws Exception {
    node.hook = request -> {
      if (request instanceof ReportProgressRequest) throw Status.UNAVAILABLE.asRuntimeException();
    };
    node.add("a");
    client.worker(1).handle(F, (text, job) -> {
      job.progress(1, 2, "");
      return text;
    }).start();
    node.await(CompleteJobRequest.class, 1);
    assertEquals(List.of(1), sizes());
    assertTrue(node.requests.indexOf(node.await(ReportProgressRequest.class, 1)) < node.requests.indexOf(node.await(ReportOutcomesRequest.class, 1)));
  }

  @Test
  void correctsARejectedOutcomeAndRepeatsNoOther() throws Exception {
    node.hook = request -> {
      if (request instanceof CompleteJobRequest one && one.getResult().toStringUtf8().equals("\"bad\"")) throw refusal(Code.INVALID_ARGUMENT, "INVALID_FIELD");
    };
    runBehindOneCall(List.of("bad", "good"), (text, job) -> text);
    until(() -> node.all(CompleteJobRequest.class).stream().anyMatch(one -> one.getResultContentType().equals(Content.INVALID_RESULT)));
    client.close();
    assertEquals(List.of(), node.all(FailJobRequest.class));
    assertEquals(1, node.all(CompleteJobRequest.class).stream().filter(one -> one.getJobId().equals("good")).count());
  }

  @Test
  void repeatsOneCallDuringAnOutageInsteadOfOneForEachOutcome() throws Exception {
    node.hook = request -> {
      if (request instanceof ReportOutcomesRequest && sizes().size() < 3) throw Status.UNAVAILABLE.asRuntimeException();
    };
    runBehindOneCall(List.of("a", "b", "c"), (text, job) -> text);
    node.await(CompleteJobRequest.class, 4);
    client.close();
    assertEquals(List.of(1, 4, 4), sizes());
    assertEquals(4, node.all(CompleteJobRequest.class).size());
  }

  @Test
  void limitsTheBytesOfACall() throws Exception {
    runBehindOneCall(List.of("a", "b", "c", "d", "e", "f", "g", "h"), (text, job) -> text.repeat(200_000));
    node.await(CompleteJobRequest.class, 9);
    assertEquals(List.of(1, 6, 2), sizes());
  }

  @Test
  void asksAProxyWithoutTheCallOnceAndThenUsesSingleCalls() throws Exception {
    node.lacksReportOutcomes = true;
    for (int i = 0; i < 50; i++) node.add("job " + i);
    client.worker(4).handle(F, (text, job) -> text).start();
    node.await(CompleteJobRequest.class, 50);
    assertEquals(1, sizes().size());
  }

  @Test
  void sendsOutcomesWhileAnExecutorRunsAHandlerOnTheCallingThread() throws Exception {
    var hasBegun = new CountDownLatch(1);
    var count = new AtomicInteger();
    for (String id : List.of("first", "second", "inline")) node.add(id);
    client.worker(2).executor(task -> {
      if (count.incrementAndGet() < 3) counting.execute(task);
      else task.run();
    }).handle(F, (text, job) -> {
      if (text.equals("second")) hasBegun.await();
      if (text.equals("inline")) {
        hasBegun.countDown();
        gate.await();
      }
      return text;
    }).start();
    assertEquals("second", node.await(CompleteJobRequest.class, 2).getJobId());
  }

  @Test
  void aJobGetsTheMdcOfItsThreadAndNotThatOfEarlierJobs() throws Exception {
    // The logger of the tests keeps no MDC.
    MDC.clear();
    Field adapter = MDC.class.getDeclaredField("MDC_ADAPTER");
    adapter.setAccessible(true);
    adapter.set(null, new BasicMDCAdapter());
    ExecutorService thread = Executors.newSingleThreadExecutor();
    client.worker(1).executor(thread).handle(F, (text, job) -> {
      String before = String.valueOf(MDC.getCopyOfContextMap());
      MDC.put("customer", text);
      return before;
    }).start();
    node.add("a");
    node.await(CompleteJobRequest.class, 1);
    thread.submit(() -> MDC.put("pool", "p")).get();
    node.add("b");
    node.add("c");
    node.await(CompleteJobRequest.class, 3);
    thread.shutdown();
    var seen = node.all(CompleteJobRequest.class).stream().map(one -> one.getResult().toStringUtf8()).toList();
    assertEquals(List.of("\"null\"", "\"{pool=p}\"", "\"{pool=p}\""), seen);
  }

  @Test
  void interceptorsSurroundTheHandlerAndCannotMakeItSucceed() throws Exception {
    var seen = new CopyOnWriteArrayList<String>();
    client.worker(1).intercept((job, attempt) -> {
      seen.add("outer " + job.function());
      if (job.id().equals("skipped")) return;
      try {
        attempt.call();
      } catch (IOException | JobFailure e) {
        seen.add("caught " + e.getMessage());
      }
      if (job.id().equals("late")) throw new IllegalArgumentException("after the handler");
    }).intercept((job, attempt) -> {
      seen.add("inner");
      attempt.call();
    }).handle(F, (text, job) -> {
      if (text.equals("throws")) throw new IOException("disk");
      if (text.equals("snoozes")) throw JobFailure.snooze(Duration.ofSeconds(1));
      return text;
    }).start();
    for (String id : List.of("throws", "skipped", "late", "snoozes", "fine")) node.add(id);
    assertEquals("\"fine\"", node.await(CompleteJobRequest.class, 1).getResult().toStringUtf8());
    assertEquals("snoozes", node.await(SnoozeJobRequest.class, 1).getJobId());
    var codes = node.all(FailJobRequest.class).stream().map(one -> one.getError().getCode()).toList();
    assertEquals(List.of("IOException", "IllegalStateException", "IllegalArgumentException"), codes);
    assertEquals(List.of("outer f", "inner", "caught disk", "outer f", "outer f"), seen.subList(0, 5));
  }
}
