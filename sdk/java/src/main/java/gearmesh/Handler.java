package gearmesh;

import org.jspecify.annotations.Nullable;

/** Runs one attempt of a job. An exception fails the attempt; {@link JobFailure} controls what follows. */
@FunctionalInterface
public interface Handler<I extends @Nullable Object, R extends @Nullable Object> {
  /** Returns the result. The thread is interrupted when the attempt must stop. */
  @Nullable R handle(I input, JobContext job) throws Exception;

  /** A handler without a result. */
  @FunctionalInterface
  interface WithoutResult<I extends @Nullable Object> {
    /** Does the work. The thread is interrupted when the attempt must stop. */
    void handle(I input, JobContext job) throws Exception;
  }
}
