package gearmesh;

/**
 * The input of a handler of failures, which {@link JobType#onFailure(JobType)} sets.
 *
 * @param id the id of the job that has failed for good
 * @param function the name of its function
 * @param attempts the number of attempts since the submission, or since the latest retry by hand
 * @param error the error with which it has ended
 */
public record FailedJob(String id, String function, int attempts, LastError error) {
  /**
   * The error with which a job has ended.
   *
   * @param code the code of the handler, or one of the cluster such as TIMEOUT
   * @param message the text for people
   */
  public record LastError(String code, String message) {}
}
