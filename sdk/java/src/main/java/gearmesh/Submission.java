package gearmesh;

import org.jspecify.annotations.Nullable;

/** A job that has not been submitted yet: see {@link JobType#job}. */
public final class Submission<R extends @Nullable Object> {
  final JobType<?, R> type;
  final @Nullable Object input;

  Submission(JobType<?, R> type, @Nullable Object input) {
    this.type = type;
    this.input = input;
  }
}
