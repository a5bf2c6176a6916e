package gearmesh;

import java.time.Duration;
import org.jspecify.annotations.Nullable;

/** A handler throws this exception to control what follows its attempt. It may also be the cause of another exception. */
@SuppressWarnings("serial")
public final class JobFailure extends RuntimeException {
  enum Kind { PERMANENT, RETRY, SNOOZE }

  private static final long DELAY_MAX_MS = Duration.ofDays(365).toMillis();

  final Kind kind;
  final String code;
  final long delayMs;

  private JobFailure(Kind kind, String code, Duration delay, String message, @Nullable Throwable cause) {
    super(message, cause);
    this.kind = kind;
    this.code = code;
    this.delayMs = delay.isNegative() ? 0 : Math.min(Times.limit("delay", delay), DELAY_MAX_MS);
  }

  /** Fails the job without further attempts. The code identifies the error for programs and in the dashboard. */
  public static JobFailure permanent(String code, String message) {
    return permanent(code, message, null);
  }

  /** Fails the job without further attempts, and stores the stack of the cause. */
  public static JobFailure permanent(String code, String message, @Nullable Throwable cause) {
    return new JobFailure(Kind.PERMANENT, code, Duration.ZERO, message, cause);
  }

  /** Fails the attempt. The delay replaces the backoff before the next one. */
  public static JobFailure retryAfter(Duration delay, String message) {
    return new JobFailure(Kind.RETRY, "RETRY_AFTER", delay, message, null);
  }

  /** Runs the job again after the delay. The attempt does not count. */
  public static JobFailure snooze(Duration delay) {
    return new JobFailure(Kind.SNOOZE, "SNOOZE", delay, "snoozed for " + delay, null);
  }
}
