package gearmesh;

import static gearmesh.Nodes.LOG;

import gearmesh.v1.AppendLogRequest;
import gearmesh.v1.Blob;
import gearmesh.v1.CompleteJobRequest;
import gearmesh.v1.FailJobRequest;
import gearmesh.v1.JobOutcome;
import gearmesh.v1.OutcomeKind;
import gearmesh.v1.ReleaseJobRequest;
import gearmesh.v1.SnoozeJobRequest;
import gearmesh.v1.WorkerServiceGrpc;
import io.grpc.Channel;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/** The delivery of one outcome. It outlasts outages, back pressure and refused credentials, while the worker keeps the lease. */
final class Report {
  /** Reasons after which the same outcome would be rejected again. */
  private static final Set<String> FINAL = Set.of("LEASE_LOST", "NOT_FOUND", "INVALID_FIELD", "PAYLOAD_TOO_LARGE", "WRONG_STATE", "ID_REUSED");

  final Attempt attempt;
  private final Nodes nodes;
  private Ending ending;
  private boolean needsUpload;
  private @Nullable Blob blob;
  private boolean hasWarned;

  Report(Nodes nodes, Attempt attempt, Ending ending) {
    this.nodes = nodes;
    this.attempt = attempt;
    this.ending = ending;
    needsUpload = ending instanceof Ending.Complete complete && complete.result().bytes().size() > Blobs.INLINE_BYTES;
  }

  /** Returns true if {@link #toOutcome} has all that must be sent after the progress. */
  boolean isOneMessage() {
    return !needsUpload && !(ending instanceof Ending.Snooze snooze && snooze.reason() != null);
  }

  JobOutcome toOutcome() {
    var outcome = JobOutcome.newBuilder().setJobId(attempt.job.getJobId()).setLeaseToken(attempt.job.getLeaseToken());
    if (ending instanceof Ending.Complete complete) {
      outcome.setKind(OutcomeKind.OUTCOME_KIND_COMPLETE).setResult(complete.result().bytes()).setResultContentType(complete.result().type());
    } else if (ending instanceof Ending.Fail fail) {
      outcome.setKind(OutcomeKind.OUTCOME_KIND_FAIL).setError(fail.error()).setRetryable(fail.retryable());
      if (fail.delayMs() != null) outcome.setRetryAfter(Times.proto(fail.delayMs()));
    } else if (ending instanceof Ending.Snooze snooze) {
      outcome.setKind(OutcomeKind.OUTCOME_KIND_SNOOZE).setRetryAfter(Times.proto(snooze.delayMs()));
    } else {
      outcome.setKind(OutcomeKind.OUTCOME_KIND_RELEASE).setReason(((Ending.Release) ending).reason());
    }
    return outcome.build();
  }

  /** Returns when the cluster has accepted an outcome, the lease has ended, or the thread is interrupted. */
  void deliver() {
    if (ending instanceof Ending.Snooze snooze && snooze.reason() != null) log(snooze.reason());
    for (int corrections = 0; ; corrections++) {
      try {
        new Call(nodes, Call.UNLIMITED).repeating(this::repeats).run(this::send);
        return;
      } catch (GearmeshException e) {
        if (corrections < 4 && correct(e)) continue;
        if (attempt.stopReason() == null) LOG.warn("the outcome of job {} is not confirmed: {}", attempt.job.getJobId(), e.getMessage());
        return;
      }
    }
  }

  /** Makes one try, because the outcome matters more than the line. */
  private void log(String line) {
    var request = AppendLogRequest.newBuilder().setLeaseToken(attempt.job.getLeaseToken()).setText(line + "\n").build();
    try {
      new Call(nodes, Call.UNLIMITED).repeating(error -> false).run(channel -> WorkerServiceGrpc.newBlockingStub(channel).appendLog(request));
    } catch (GearmeshException e) {
      LOG.debug("the log of job {} was not sent", attempt.job.getJobId(), e);
    }
  }

  private static boolean isFinal(GearmeshException error) {
    return error.info != null && FINAL.contains(error.reason());
  }

  private boolean repeats(GearmeshException error) {
    if (attempt.isGone || isFinal(error)) return false;
    if (!hasWarned && !Call.isTemporary(error)) {
      hasWarned = true;
      LOG.warn("the outcome of job {} waits; trying again: {}", attempt.job.getJobId(), error.getMessage());
    }
    return true;
  }

  /** The lease continues after a rejection. Prepares another outcome, or returns false. */
  private boolean correct(GearmeshException error) {
    if (error.is("LEASE_LOST") || !isFinal(error) || ending instanceof Ending.Release) return false;
    if (error.is("NOT_FOUND")) {
      // An upload expires after 5 minutes.
      boolean wasUploaded = blob != null;
      blob = null;
      return wasUploaded;
    }
    if (ending instanceof Ending.Complete && error.is("PAYLOAD_TOO_LARGE") && !needsUpload) {
      needsUpload = true;
      return true;
    }
    if (ending instanceof Ending.Complete complete && !complete.result().type().equals(Content.INVALID_RESULT)) {
      ending = new Ending.Complete(Content.invalidResult("the cluster has rejected the result: " + error.text));
      needsUpload = false;
      blob = null;
      return true;
    }
    String message = "the outcome was rejected: " + error.getMessage();
    LOG.warn("job {}: {}", attempt.job.getJobId(), message);
    Ending.Fail failure = Ending.fail(error.reason(), message, ending instanceof Ending.Fail fail && fail.retryable());
    ending = ending instanceof Ending.Snooze snooze ? new Ending.Fail(failure.error(), true, snooze.delayMs()) : failure;
    return true;
  }

  private Object send(Channel channel) throws Exception {
    var stub = WorkerServiceGrpc.newBlockingStub(channel);
    String id = attempt.job.getJobId();
    long token = attempt.job.getLeaseToken();
    if (ending instanceof Ending.Complete complete) {
      var request = CompleteJobRequest.newBuilder().setNamespace(nodes.namespace).setJobId(id).setLeaseToken(token)
          .setResultContentType(complete.result().type());
      if (needsUpload && blob == null) blob = Blobs.upload(channel, complete.result().bytes());
      if (blob != null) request.setResultBlob(blob);
      else request.setResult(complete.result().bytes());
      return stub.completeJob(request.build());
    }
    if (ending instanceof Ending.Fail fail) {
      var request = FailJobRequest.newBuilder().setNamespace(nodes.namespace).setJobId(id).setLeaseToken(token)
          .setError(fail.error()).setRetryable(fail.retryable());
      if (fail.delayMs() != null) request.setRetryAfter(Times.proto(fail.delayMs()));
      return stub.failJob(request.build());
    }
    if (ending instanceof Ending.Snooze snooze) {
      var request = SnoozeJobRequest.newBuilder().setNamespace(nodes.namespace).setJobId(id).setLeaseToken(token)
          .setDelay(Times.proto(snooze.delayMs()));
      return stub.snoozeJob(request.build());
    }
    return stub.releaseJob(ReleaseJobRequest.newBuilder().setNamespace(nodes.namespace).setJobId(id).setLeaseToken(token)
        .setReason(((Ending.Release) ending).reason()).build());
  }
}
