package gearmesh;

import com.fasterxml.jackson.core.type.TypeReference;
import java.lang.reflect.Type;
import java.nio.charset.StandardCharsets;
import org.jspecify.annotations.Nullable;

/**
 * The name of a function with the types of its input and result, which submitter and worker share. Values travel as JSON.
 * {@code byte[]} passes through, and {@code Void} means no content. Immutable.
 */
public final class JobType<I extends @Nullable Object, R extends @Nullable Object> {
  final Type input;
  final Type result;
  final JobOptions options;
  /** The name of the handler of failures, or empty. */
  final String onFailure;
  private final String name;

  private JobType(String name, Type input, Type result, JobOptions options, String onFailure) {
    this.name = checkName(name);
    this.input = input;
    this.result = result;
    this.options = options;
    this.onFailure = onFailure;
  }

  /** Defines a function. */
  public static <I, R> JobType<I, R> of(String name, Class<I> input, Class<R> result) {
    return new JobType<>(name, input, result, new JobOptions(), "");
  }

  /** Defines a function with generic types, such as {@code List<Mail>}. */
  public static <I, R> JobType<I, R> of(String name, TypeReference<I> input, TypeReference<R> result) {
    return new JobType<>(name, input.getType(), result.getType(), new JobOptions(), "");
  }

  /** Defines a function with a generic input. */
  public static <I, R> JobType<I, R> of(String name, TypeReference<I> input, Class<R> result) {
    return new JobType<>(name, input.getType(), result, new JobOptions(), "");
  }

  /** Defines a function with a generic result. */
  public static <I, R> JobType<I, R> of(String name, Class<I> input, TypeReference<R> result) {
    return new JobType<>(name, input, result.getType(), new JobOptions(), "");
  }

  /** Returns the name of the function. */
  public String name() {
    return name;
  }

  /** Returns a copy whose jobs have these options. They override earlier ones. */
  public JobType<I, R> with(JobOptions more) {
    return new JobType<>(name, input, result, new JobOptions(options.changes, more.changes), onFailure);
  }

  /** Returns a copy with a handler of failures: another function, which gets one job for each job that fails for good. Workers of the copy tell the cluster. */
  public JobType<I, R> onFailure(JobType<FailedJob, ?> handler) {
    return onFailure(handler.name);
  }

  /** Returns a copy whose {@linkplain #onFailure(JobType) handler of failures} has this name. */
  public JobType<I, R> onFailure(String handler) {
    if (handler.isEmpty() || handler.equals(name)) {
      throw new IllegalArgumentException("onFailure of " + name + ": expected the name of another function, not \"" + handler + "\"");
    }
    return new JobType<>(name, input, result, options, checkName(handler));
  }

  /** Returns a job for {@link Gearmesh#submitAll}. */
  public Submission<R> job(I value) {
    if (value == null && !input.equals(Void.class)) throw new IllegalArgumentException("the input of " + name + " is null");
    return new Submission<>(this, value);
  }

  static String checkName(String name) {
    if (name.isEmpty() || name.getBytes(StandardCharsets.UTF_8).length > 255 || name.chars().anyMatch(Character::isISOControl)) {
      throw new IllegalArgumentException("name: expected 1 to 255 bytes without control characters");
    }
    return name;
  }

  @SuppressWarnings({"unchecked", "NullAway"}) // Only a Void is null.
  I decodeInput(Json json, Content content) {
    Object value = content.as(json, input, "the input of " + name);
    if (value == null && !input.equals(Void.class)) throw new IllegalArgumentException("the input of " + name + " is empty or null");
    return (I) value;
  }

  @SuppressWarnings("unchecked")
  @Nullable R decodeResult(Json json, Content content) {
    if (content.type().equals(Content.INVALID_RESULT) && !result.equals(Void.class)) {
      String text = "the job has succeeded, but its result cannot be delivered: " + content.bytes().toStringUtf8();
      throw new GearmeshException(io.grpc.Status.Code.FAILED_PRECONDITION, "INVALID_RESULT", text, null).with(true, null);
    }
    return (R) content.as(json, result, "the result of " + name);
  }
}
