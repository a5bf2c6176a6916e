package programs;

import com.fasterxml.jackson.annotation.JsonFormat;
import com.fasterxml.jackson.annotation.JsonSetter;
import com.fasterxml.jackson.annotation.Nulls;
import com.fasterxml.jackson.databind.node.JsonNodeFactory;
import gearmesh.Gearmesh;
import gearmesh.JobFailure;
import gearmesh.JobType;
import gearmesh.Worker;
import java.math.BigDecimal;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.function.Consumer;
import java.util.function.Predicate;

/** The portable types in Java. test/compat/values.test.ts describes what this program does. */
public final class Values {
  @SuppressWarnings("ArrayRecordComponent") // The row compares the content itself.
  record Bytes(byte[] value) {}

  record LargeInteger(@JsonFormat(shape = JsonFormat.Shape.STRING) long value) {}

  record Decimal(BigDecimal value) {}

  record Moment(Instant value) {}

  record Count(Long value) {}

  record Texts(@JsonSetter(nulls = Nulls.AS_EMPTY) List<String> value) {}

  private final Gearmesh client = Gearmesh.fromEnvironment();
  private final Worker.Builder worker = client.worker(4);
  private final List<Consumer<String>> calls = new ArrayList<>();

  public static void main(String[] languages) {
    var values = new Values();
    byte[] bytes = {(byte) 0xfb, (byte) 0xff, (byte) 0xfe, 1};
    values.row("bytes", Bytes.class, new Bytes(bytes), got -> Arrays.equals(got.value(), bytes));
    values.row("large integer", LargeInteger.class, new LargeInteger(Long.MAX_VALUE));
    values.row("decimal", Decimal.class, new Decimal(new BigDecimal("12345678901234567.10")));
    values.row("instant", Moment.class, new Moment(Instant.parse("2030-01-31T12:00:00.123Z")));
    values.row("duration", Count.class, new Count(5_000L));
    values.row("empty list", Texts.class, new Texts(List.of()));
    values.row("no value", Count.class, new Count(null));
    values.worker.start();
    for (var call : values.calls) Arrays.stream(languages).forEach(call);
  }

  private <T> void row(String name, Class<T> type, T own) {
    row(name, type, own, own::equals);
  }

  private <T> void row(String name, Class<T> type, T own, Predicate<T> isOwn) {
    worker.handle(JobType.of(name + "/java", type, type), (got, job) -> {
      if (!isOwn.test(got)) throw JobFailure.permanent("DIFFERENT", "received " + got);
      return own;
    });
    calls.add(language -> {
      String problem;
      try {
        T got = client.submit(JobType.of(name + "/" + language, type, type), own).result(Duration.ofMinutes(5));
        problem = isOwn.test(got) ? "" : "returned " + got;
      } catch (RuntimeException e) {
        problem = e.toString();
      }
      System.out.println(JsonNodeFactory.instance.objectNode().put("row", name).put("to", language).put("problem", problem));
    });
  }
}
