package gearmesh;

import gearmesh.v1.JobError;
import gearmesh.v1.JobState;

/** A job has ended without a result: it has failed, has expired or was cancelled. */
@SuppressWarnings("serial")
public final class JobFailedException extends RuntimeException {
  private final JobState state;
  private final JobError error;

  JobFailedException(String id, JobState state, JobError error) {
    super("job " + id + " has ended with " + error.getCode() + (error.getMessage().isEmpty() ? "" : ": " + error.getMessage()));
    this.state = state;
    this.error = error;
  }

  /** Returns the final state of the job. */
  public JobState state() {
    return state;
  }

  /** Returns the code, the message and the stack of the error. */
  public JobError error() {
    return error;
  }
}
