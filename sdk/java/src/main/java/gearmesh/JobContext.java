package gearmesh;

import gearmesh.v1.Assignment;
import gearmesh.v1.Progress;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/** The attempt that a handler runs. Any thread may use it. */
public final class JobContext {
  /** The reason why a handler must stop. */
  public enum Stop {
    /** The job was cancelled. */
    CANCELLED,
    /** The run timeout has passed. */
    TIMEOUT,
    /** Another worker may already run the job. */
    LEASE_LOST,
    /** The worker closes, and its time for running jobs has passed. */
    CLOSING
  }

  private final Attempt attempt;

  JobContext(Attempt attempt) {
    this.attempt = attempt;
  }

  /** Returns the id of the job, which is the same in all attempts. */
  public String id() {
    return attempt.job.getJobId();
  }

  /** Returns the name of the function. */
  public String function() {
    return attempt.job.getFunction();
  }

  /** Returns the number of this attempt, from 1. */
  public int attempt() {
    return attempt.job.getAttempt();
  }

  /** Returns the key of the job, or "". */
  public String key() {
    return attempt.job.getKey();
  }

  /** Returns the metadata of the job. */
  public Map<String, String> metadata() {
    return attempt.job.getMetadataMap();
  }

  /** Returns all fields, such as the lease token, the trace context and the schedule. */
  public Assignment assignment() {
    return attempt.job;
  }

  /** Reports progress without waiting. The latest report is sent once a second, and before the outcome. A total of 0 means unknown. */
  public void progress(long done, long total, String message) {
    if (done < 0 || total < 0) throw new IllegalArgumentException("progress: expected no negative numbers");
    attempt.progress.set(Progress.newBuilder().setNumerator(done).setDenominator(total).setMessage(Ending.cut(message, 1_000)).build());
  }

  /** Returns why the handler must stop, or null. From then on, its result does not count, because its work may be incomplete. */
  public @Nullable Stop stopReason() {
    return attempt.stopReason();
  }
}
