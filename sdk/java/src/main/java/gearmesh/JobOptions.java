package gearmesh;

import com.google.errorprone.annotations.CheckReturnValue;
import gearmesh.v1.Attempts;
import gearmesh.v1.JobSpec;
import gearmesh.v1.Priority;
import gearmesh.v1.Unique;
import gearmesh.v1.UniqueScope;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.function.Consumer;
import java.util.stream.Stream;

/** Options of a job. Immutable: each method returns a copy, in which its option overrides an earlier one. */
@CheckReturnValue
public final class JobOptions {
  final List<Consumer<JobSpec.Builder>> changes;

  /** Creates the defaults: a job starts at once, and has 36 attempts in about a day. */
  public JobOptions() {
    this(List.of(), List.of());
  }

  JobOptions(List<Consumer<JobSpec.Builder>> earlier, List<Consumer<JobSpec.Builder>> later) {
    this.changes = Stream.concat(earlier.stream(), later.stream()).toList();
  }

  /** Sets any other field of the request, such as a group or conditions. */
  public JobOptions and(Consumer<JobSpec.Builder> more) {
    return new JobOptions(changes, List.of(more));
  }

  /** Sets the id, a ULID: for example {@link GearmeshException#jobId}, to repeat a submission within 5 minutes. */
  public JobOptions id(String id) {
    required("id", id);
    return and(spec -> spec.setId(id));
  }

  /** Sets the priority in the queue of the function. */
  public JobOptions priority(Priority priority) {
    return and(spec -> spec.setPriority(priority));
  }

  /** Starts the job after this time at the earliest. */
  public JobOptions delay(Duration delay) {
    var value = Times.proto(Times.limit("delay", delay));
    return and(spec -> spec.clearRunAt().setDelay(value));
  }

  /** Starts the job at this time at the earliest. */
  public JobOptions at(Instant time) {
    return and(spec -> spec.clearDelay().setRunAt(Times.proto(time)));
  }

  /** Names the party for whom the job runs, such as a tenant. Keys share the workers fairly, and can have limits. */
  public JobOptions key(String key) {
    return and(spec -> spec.setKey(key));
  }

  /** Joins an unfinished job of the function that has the same unique key. */
  public JobOptions uniqueKey(String key) {
    required("uniqueKey", key);
    return and(spec -> spec.setUniqueKey(key).clearUnique());
  }

  /** Creates at most one job with this key within 24 hours. */
  public JobOptions idempotencyKey(String key) {
    return uniqueKey(key).and(spec -> spec.setUnique(Unique.newBuilder().setWindow(positive("window", Duration.ofHours(24)))));
  }

  /** Runs one job with the latest input when submissions with this key have paused for {@code quiet}, or after {@code maxDelay}. */
  public JobOptions debounce(String key, Duration quiet, Duration maxDelay) {
    var rule = Unique.newBuilder().setScope(UniqueScope.UNIQUE_SCOPE_WAITING).setReplace(true).setMaxDelay(positive("maxDelay", maxDelay)).build();
    return uniqueKey(key).delay(quiet).and(spec -> spec.setUnique(rule));
  }

  /** Sets the number of attempts, including the first. */
  public JobOptions attempts(int count) {
    if (count < 1 || count > 10_000) throw new IllegalArgumentException("attempts: expected 1 to 10000, not " + count);
    return and(spec -> spec.getRetryBuilder().setMaxAttempts(count));
  }

  /** Never starts the job twice. It fails if its worker is lost or has to stop it. */
  public JobOptions atMostOnce() {
    return and(spec -> spec.getRetryBuilder().setMaxAttempts(Attempts.ATTEMPTS_AT_MOST_ONCE_VALUE));
  }

  /** Sets the pause before the second attempt, which doubles up to {@code max}. */
  public JobOptions backoff(Duration initial, Duration max) {
    var first = positive("initial", initial);
    var last = positive("max", max);
    return and(spec -> spec.getRetryBuilder().setInitialBackoff(first).setMaxBackoff(last));
  }

  /** Limits each attempt. A longer one is interrupted, and fails with TIMEOUT. */
  public JobOptions runTimeout(Duration timeout) {
    var value = positive("runTimeout", timeout);
    return and(spec -> spec.setRunTimeout(value));
  }

  /** Adds a pair for the worker and for operators. */
  public JobOptions metadata(String name, String value) {
    return and(spec -> spec.putMetadata(name, value));
  }

  /** Sets the W3C trace context. */
  public JobOptions traceparent(String header) {
    return and(spec -> spec.setTraceparent(header));
  }

  private static void required(String name, String value) {
    if (value.isEmpty()) throw new IllegalArgumentException(name + ": expected a text that is not empty");
  }

  /** The cluster would read 0 as its default. */
  private static com.google.protobuf.Duration positive(String name, Duration duration) {
    long ms = Times.limit(name, duration);
    if (ms == 0) throw new IllegalArgumentException(name + ": expected at least 1 ms, not " + duration);
    return Times.proto(ms);
  }
}
