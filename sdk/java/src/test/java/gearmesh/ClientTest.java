package gearmesh;

import static org.junit.jupiter.api.Assertions.*;

import gearmesh.GearmeshException.Outcome;
import gearmesh.v1.*;
import io.grpc.Status;
import io.grpc.Status.Code;
import io.grpc.inprocess.InProcessChannelBuilder;
import io.opentelemetry.api.trace.Span;
import io.opentelemetry.sdk.OpenTelemetrySdk;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class ClientTest {
  private static final JobType<String, String> F = JobType.of("f", String.class, String.class);

  private final ScriptedNode node = new ScriptedNode();
  private final Gearmesh client = node.client(Gearmesh.builder(), null);

  ClientTest() throws IOException {}

  @AfterEach
  void close() {
    node.close();
  }

  private JobSpec sent(int call) {
    return node.all(SubmitJobsRequest.class).get(call).getJobs(0);
  }

  @Test
  void retriesForADayUnlessTheOptionsOrTheFunctionSetOtherwise() {
    client.submit(F, "a");
    RetryPolicy usual = sent(0).getRetry();
    assertEquals(List.of(36, 15, 3_600L), List.of(usual.getMaxAttempts(), usual.getFallbacks(), usual.getMaxBackoff().getSeconds()));
    client.submit(F.with(new JobOptions().attempts(9).delay(Duration.ofSeconds(5))), "a", new JobOptions().attempts(2).delay(Duration.ofMillis(1)));
    assertEquals(List.of(2, 14, 1L), List.of(sent(1).getRetry().getMaxAttempts(), sent(1).getRetry().getFallbacks(), Times.millis(sent(1).getDelay())));
  }

  @Test
  void reportsARefusalAfterALostAnswerAsUnknown() {
    var isFirst = new AtomicBoolean(true);
    node.hook = request -> {
      throw isFirst.getAndSet(false) ? Status.UNAVAILABLE.asRuntimeException() : ScriptedNode.refusal(Code.RESOURCE_EXHAUSTED, "LIMIT_REACHED");
    };
    var error = assertThrows(GearmeshException.class, () -> client.submit(F, "a"));
    assertEquals(List.of(Outcome.UNKNOWN, sent(0).getId(), sent(0)), List.of(error.outcome(), error.jobId(), sent(1)));
    assertEquals(Outcome.NOT_APPLIED, assertThrows(GearmeshException.class, () -> client.submit(F, "a")).outcome());
  }

  @Test
  void reportsASubmissionWithoutAConnectionAsNotApplied() {
    var nodes = new Nodes(List.of("absent"), "test", name -> InProcessChannelBuilder.forName(name).build(), null);
    try (var lonely = new Gearmesh(nodes, Gearmesh.builder().timeout(Duration.ofMillis(200)))) {
      var error = assertThrows(GearmeshException.class, () -> lonely.submit(F, "a"));
      assertEquals(Outcome.NOT_APPLIED, error.outcome());
      assertNull(error.jobId());
    }
  }

  @Test
  void opensNewChannelsDuringAnOutageSoThatNoBackoffGrows() throws Exception {
    var opened = new CountDownLatch(4);
    var nodes = new Nodes(List.of("absent"), "test", name -> {
      opened.countDown();
      return InProcessChannelBuilder.forName(name).build();
    }, null);
    try (var lonely = new Gearmesh(nodes, Gearmesh.builder())) {
      lonely.worker(1).closeTimeout(Duration.ZERO).handle(F, (text, job) -> text).start();
      opened.await();
      nodes.close();
    }
  }

  @Test
  void namesTheJobsOfABatchThatHaveFailed() {
    node.submission = spec -> spec.getPayload().toStringUtf8().equals("\"1200\"")
        ? SubmitResult.newBuilder().setError(ScriptedNode.status(Code.RESOURCE_EXHAUSTED, "LIMIT_REACHED")).build()
        : SubmitResult.newBuilder().setJobId(spec.getPayload().toStringUtf8()).build();
    var error = assertThrows(BatchException.class, () -> client.submitAll(IntStream.range(0, 1_500).mapToObj(i -> F.job("" + i)).toList()));
    assertEquals(Set.of(1_200), error.errors().keySet());
    assertEquals(List.of(1_499, "\"1499\""), List.of(error.accepted().size(), error.accepted().get(1_499)));
    assertEquals(List.of(Outcome.UNKNOWN, Outcome.NOT_APPLIED), List.of(error.outcome(), error.errors().get(1_200).outcome()));
    assertEquals(2, node.all(SubmitJobsRequest.class).size());
  }

  @Test
  void takesTheNamespaceFromTheCodeOrElseFromTheVariable() {
    var staging = Map.of("GEARMESH_NAMESPACE", "staging");
    assertEquals("staging", new Settings(staging, List.of("a:1"), null, null, null).namespace);
    assertEquals("own", new Settings(staging, List.of("a:1"), "own", null, null).namespace);
    assertEquals("default", new Settings(Map.of(), List.of("a:1"), null, null, null).namespace);
    assertThrows(IllegalArgumentException.class, () -> new Settings(staging, null, "", null, null));
  }

  @Test
  void repeatsARefusedCallOnlyWithAnotherToken(@TempDir Path folder) throws Exception {
    Path file = Files.writeString(folder.resolve("token"), "# comment\nold\n");
    var settings = new Settings(Map.of("GEARMESH_TOKEN_FILE", file.toString()), null, null, null, null);
    Gearmesh secure = node.client(Gearmesh.builder(), settings.token);
    node.hook = request -> {
      if (node.tokens.size() == 2) assertDoesNotThrow(() -> Files.writeString(file, "new"));
      if (node.tokens.size() <= 2) throw ScriptedNode.refusal(Code.UNAUTHENTICATED, "UNAUTHENTICATED");
    };
    assertEquals("UNAUTHENTICATED", assertThrows(GearmeshException.class, () -> secure.submit(F, "a")).reason());
    secure.submit(F, "a");
    Files.writeString(file, "");
    JobServiceGrpc.newBlockingStub(secure.channel()).submitJobs(SubmitJobsRequest.getDefaultInstance());
    assertEquals(List.of("Bearer old", "Bearer old", "Bearer new", "Bearer new"), node.tokens);
  }

  @Test
  void namesAnInvalidVariableAndIgnoresVariablesBesideEndpoints() {
    for (String name : List.of("GEARMESH_ENDPOINT", "GEARMESH_TOKEN_FILE", "GEARMESH_TLS_CA", "GEARMESH_CLIENT_KEY")) {
      var builder = Gearmesh.builder().environment(Map.of(name, "no such thing"));
      assertTrue(assertThrows(IllegalArgumentException.class, builder::build).getMessage().contains(name));
      builder.endpoints("[::1]:7730").build().close();
    }
  }

  @Test
  void carriesATraceFromTheSubmissionToTheHandler() throws Exception {
    Gearmesh traced = node.client(Gearmesh.builder().openTelemetry(OpenTelemetrySdk.builder().build()), null);
    traced.submit(F, "a");
    node.add("a", job -> job.setTraceparent(sent(0).getTraceparent()));
    traced.worker(1).handle(F, (text, job) -> Span.current().getSpanContext().getTraceId()).start();
    assertEquals('"' + sent(0).getTraceparent().substring(3, 35) + '"', node.await(CompleteJobRequest.class, 1).getResult().toStringUtf8());
  }
}
