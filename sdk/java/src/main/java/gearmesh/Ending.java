package gearmesh;

import gearmesh.v1.JobError;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** The outcome of an attempt. */
sealed interface Ending {
  record Complete(Content result) implements Ending {}

  /** {@code delayMs} replaces the backoff, unless it is null. */
  record Fail(JobError error, boolean retryable, @Nullable Long delayMs) implements Ending {}

  /** {@code reason} goes to the log of the job, unless it is null. */
  record Snooze(long delayMs, @Nullable String reason) implements Ending {}

  record Release(String reason) implements Ending {}

  /** With this reason, even a job that must never start twice returns to its queue. */
  Ending NOT_STARTED = new Release("NOT_STARTED");

  static Fail fail(String code, String message, boolean retryable) {
    return new Fail(JobError.newBuilder().setCode(code).setMessage(cut(message, 1_300)).build(), retryable, null);
  }

  /** Converts what a handler has thrown. The stack has no messages, because the cluster stores equal stacks only once. */
  static Ending of(Throwable thrown) {
    List<Throwable> chain = new ArrayList<>();
    for (Throwable link = thrown; link != null && chain.size() < 50 && !chain.contains(link); link = link.getCause()) chain.add(link);
    JobFailure control = null;
    var message = new StringBuilder();
    var stack = new StringBuilder();
    for (Throwable link : chain) {
      if (link instanceof JobFailure one && (control == null || (one.kind == JobFailure.Kind.PERMANENT && control.kind != one.kind))) control = one;
      String text = cut(link.getMessage() == null ? link.getClass().getName() : link.getMessage(), 2_000);
      if (message.indexOf(text) < 0) message.append(message.isEmpty() ? "" : ": ").append(text);
      stack.append(stack.isEmpty() ? "" : "Caused by: ").append(link.getClass().getName()).append('\n');
      StackTraceElement[] frames = link.getStackTrace();
      for (int i = 0; i < Math.min(frames.length, Math.max(10, 120 / chain.size())); i++) stack.append("\tat ").append(frames[i]).append('\n');
    }
    if (control != null && control.kind == JobFailure.Kind.SNOOZE) return new Snooze(control.delayMs, null);
    String code = control != null ? control.code : thrown.getClass().getSimpleName();
    var error = JobError.newBuilder().setCode(code.isBlank() ? "ERROR" : cut(code.replaceAll("\\p{Cc}", " "), 80))
        .setMessage(cut(message.toString(), 4_000)).setStack(cut(stack.toString(), 16_000)).build();
    if (control == null) return new Fail(error, true, null);
    return control.kind == JobFailure.Kind.RETRY ? new Fail(error, true, control.delayMs) : new Fail(error, false, null);
  }

  static String cut(String text, int chars) {
    return text.length() <= chars ? text : text.substring(0, chars - 1) + "…";
  }
}
