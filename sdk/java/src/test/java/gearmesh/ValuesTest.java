package gearmesh;

import static org.junit.jupiter.api.Assertions.*;

import com.fasterxml.jackson.core.type.TypeReference;
import com.google.protobuf.ByteString;
import java.io.IOException;
import java.math.BigDecimal;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;
import tools.jackson.databind.PropertyNamingStrategies;
import tools.jackson.databind.json.JsonMapper;

class ValuesTest {
  record Row(byte[] bytes, long large, BigDecimal decimal, Instant instant, Duration duration, List<String> list, Optional<String> none) {}

  record Mail(String sentTo) {}

  private static final Json JSON = Jackson2.portable();
  private static final JobType<Mail, String> SEND = JobType.of("send", Mail.class, String.class);

  private static Row read(String json) {
    return JobType.of("f", Row.class, Void.class).decodeInput(JSON, new Content(ByteString.copyFromUtf8(json), ""));
  }

  @Test
  void writesPortableJsonAndReadsIt() {
    var row = new Row(new byte[] {-5, -1}, 9007199254740993L, new BigDecimal("0.10"), Instant.parse("2030-01-02T03:04:05.678Z"),
        Duration.ofSeconds(5), List.of(), Optional.empty());
    String json = """
        {"bytes":"+/8=","large":9007199254740993,"decimal":"0.10","instant":"2030-01-02T03:04:05.678Z","duration":"PT5S","list":[],"none":null}""";
    assertEquals(new Content(ByteString.copyFromUtf8(json), "application/json"), Content.of(JSON, Row.class, row, "it"));
    assertEquals(json, Content.of(JSON, Row.class, read(json), "it").bytes().toStringUtf8());
  }

  @Test
  void readsWhatOtherLanguagesWrite() {
    Row row = read("""
        {"unknown":1,"large":"9007199254740993","decimal":0.10,"instant":"2030-01-02T04:04:05.123456+01:00","list":null}""");
    assertEquals(List.of(9007199254740993L, new BigDecimal("0.10"), Instant.parse("2030-01-02T03:04:05.123456Z"), Optional.empty()),
        List.of(row.large(), row.decimal(), row.instant(), row.none()));
    assertNull(row.list());
  }

  @Test
  void rejectsWhatItWouldMisread() {
    for (String json : List.of("{\"large\":0,\"duration\":5000000000}", "{\"large\":0,\"instant\":1893553445678}", "{\"large\":0,\"instant\":\"1893553445678\"}",
        "{\"large\":1.5}", "{\"large\":\"\"}", "{\"large\":0,\"bytes\":\"-_8=\"}", "{\"large\":0} {}", "null", "")) {
      assertThrows(IllegalArgumentException.class, () -> read(json), json);
    }
    for (Object value : List.of(Double.NaN, List.of(Float.POSITIVE_INFINITY), new double[] {Double.NaN}, new Object())) {
      assertThrows(IllegalArgumentException.class, () -> Content.of(JSON, Object.class, value, "it"));
    }
  }

  record Doubling(int number) {
    Doubling {
      number *= 2;
    }
  }

  record Nested(Map<String, List<Doubling>> lists) {}

  @Test
  void namesThePathOfTheOnlyPartThatWouldChange() {
    var value = new Nested(Map.of("a", List.of(new Doubling(0), new Doubling(1))));
    String message = assertThrows(IllegalArgumentException.class, () -> Content.of(JSON, Nested.class, value, "it")).getMessage();
    assertTrue(message.startsWith("it cannot be encoded: value.lists[a][1].number would arrive with another value"), message);
  }

  @Test
  void quotesNoContentThatIsNotJson() {
    for (Json json : List.of(JSON, new Jackson3(new JsonMapper()))) {
      for (String text : List.of("x4711", "4711 4711", "{\"large\":x4711}", "{\"large\":\"x4711\",", "\"x4711")) {
        var error = assertThrows(IllegalArgumentException.class, () -> new Content(ByteString.copyFromUtf8(text), "").as(json, Row.class, "it"));
        assertTrue(error.getMessage().matches("it is no \\S+: it is not JSON at line 1, column \\d\\d?"), error.getMessage());
        assertNull(error.getCause());
      }
    }
    assertNotNull(assertThrows(IllegalArgumentException.class, () -> read("{\"large\":1.5}")).getCause());
  }

  @Test
  void theFakeRecordsJobsOfAnySizeWithTheApplicationsMapper() {
    var mapper = JsonMapper.builder().propertyNamingStrategy(PropertyNamingStrategies.SNAKE_CASE).build();
    try (var fake = new FakeGearmesh(Gearmesh.builder().jackson3(mapper))) {
      fake.client().worker(1).handle(SEND, (mail, job) -> fail("the fake runs no job")).start();
      var large = new Mail("x".repeat(600_000));
      fake.client().submit(SEND, new Mail("ada"), new JobOptions().key("acme").idempotencyKey("once"));
      fake.client().submit(SEND, large);
      assertEquals(List.of(new Mail("ada"), large), fake.inputs(SEND));
      assertEquals("{\"sent_to\":\"ada\"}", fake.specs(SEND).get(0).getPayload().toStringUtf8());
    }
  }

  @Test
  void readsEmptyTextAndEmptyBytes() {
    Row row = read("{\"large\":0,\"bytes\":\"\",\"list\":[\"\"],\"none\":\"\"}");
    assertEquals(List.of(0, List.of(""), Optional.of("")), List.of(row.bytes().length, row.list(), row.none()));
  }

  @Test
  void waitsForAFutureThatAHandlerReturns() {
    var any = JobType.of("any", String.class, Object.class);
    try (var fake = new FakeGearmesh()) {
      assertEquals(List.of("a"), fake.run(any, "a", (text, job) -> CompletableFuture.supplyAsync(() -> List.of(text))).result());
      assertEquals("IOException", fake.run(any, "a", (text, job) -> CompletableFuture.failedStage(new IOException())).error().getCode());
    }
  }

  @Test
  void aResultThatCannotTravelIsAnErrorOfItsReader() {
    var stored = Content.invalidResult("a cause");
    try (var fake = new FakeGearmesh()) {
      var error = assertThrows(GearmeshException.class, () -> fake.run(JobType.of("f", String.class, Object.class), "a", (text, job) -> List.of(Double.NaN)));
      assertEquals("INVALID_RESULT", error.reason());
      assertTrue(error.getMessage().matches("(?s).*the job has succeeded.*the result of f.*NaN.*"), error.getMessage());
    }
    assertThrows(GearmeshException.class, () -> JobType.of("f", Void.class, byte[].class).decodeResult(JSON, stored));
    assertNull(JobType.of("f", Void.class, Void.class).decodeResult(JSON, stored));
    String problem = assertThrows(IllegalArgumentException.class, () -> Content.of(JSON, Mail.class, "x4711", "it")).getMessage();
    assertTrue(problem.contains("x4711"));
    assertFalse(Content.invalidResult(problem).bytes().toStringUtf8().contains("x4711"));
  }

  @Test
  void theFakeRunsAHandler() {
    var first = JobType.of("first", new TypeReference<List<Mail>>() {}, new TypeReference<Mail>() {});
    try (var fake = new FakeGearmesh()) {
      var outcome = fake.run(first, List.of(new Mail("ada")), (mails, job) -> {
        job.progress(1, 2, "");
        return mails.get(0);
      });
      assertEquals(List.of(new Mail("ada"), 2L), List.of(outcome.result(), outcome.progress().getDenominator()));
      assertTrue(fake.run(first, List.of(), (mails, job) -> mails.get(0)).retryable());
      assertEquals(Duration.ofDays(1), fake.run(first, List.of(), (mails, job) -> {
        throw JobFailure.snooze(Duration.ofDays(1));
      }).delay());
    }
  }
}
