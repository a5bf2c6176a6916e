package gearmesh;

import com.google.protobuf.Timestamp;
import java.time.Duration;
import java.time.Instant;

/** The monotonic clock, and conversions between the times of Java and of protobuf. */
final class Times {
  private static final long ORIGIN = System.nanoTime();
  /** Longest duration that the cluster accepts anywhere. Sums of such durations do not overflow. */
  private static final Duration LONGEST = Duration.ofDays(3_650);

  private Times() {}

  /** Returns the milliseconds since an arbitrary moment in the past. */
  static long now() {
    return (System.nanoTime() - ORIGIN) / 1_000_000;
  }

  /** Returns the milliseconds of a time limit. Throws if it is negative. */
  static long limit(String name, Duration duration) {
    if (duration.isNegative()) throw new IllegalArgumentException(name + ": expected no negative duration, not " + duration);
    return (duration.compareTo(LONGEST) > 0 ? LONGEST : duration).toMillis();
  }

  static long millis(com.google.protobuf.Duration duration) {
    return duration.getSeconds() * 1_000 + duration.getNanos() / 1_000_000;
  }

  static com.google.protobuf.Duration proto(long millis) {
    return com.google.protobuf.Duration.newBuilder().setSeconds(millis / 1_000).setNanos((int) (millis % 1_000) * 1_000_000).build();
  }

  static Timestamp proto(Instant instant) {
    return Timestamp.newBuilder().setSeconds(instant.getEpochSecond()).setNanos(instant.getNano()).build();
  }
}
