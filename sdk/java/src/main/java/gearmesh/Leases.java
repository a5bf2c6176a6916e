package gearmesh;

import static java.util.concurrent.TimeUnit.MILLISECONDS;

import gearmesh.v1.ExtendLeasesRequest;
import gearmesh.v1.ExtendLeasesResponse;
import gearmesh.v1.LeaseExtension;
import gearmesh.v1.Progress;
import gearmesh.v1.ReportProgressRequest;
import gearmesh.v1.WorkerServiceGrpc;
import io.grpc.Channel;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;

/** The calls that keep the leases of a worker, and report the progress of its jobs. */
final class Leases {
  private static final int BATCH_MAX = 1_000;
  /** Short enough to try three nodes before a lease ends. */
  private static final long PATIENCE_MS = 1_500;

  private Leases() {}

  /** Extends the leases that are due, and with them those that are due soon. Returns when a node has answered. */
  static void extend(Nodes nodes, Slots slots) {
    if (slots.held().stream().noneMatch(attempt -> attempt.needsExtension(Times.now()))) return;
    var call = new Call(nodes, Call.UNLIMITED).patience(PATIENCE_MS).repeating(error -> true);
    call.run(channel -> {
      long soon = Times.now() + Attempt.EXTEND_MS / 2;
      List<Attempt> due = slots.held().stream().filter(attempt -> attempt.needsExtension(soon)).toList();
      var answers = new ArrayList<CompletableFuture<?>>();
      for (int from = 0; from < due.size(); from += BATCH_MAX) answers.add(send(channel, due.subList(from, Math.min(from + BATCH_MAX, due.size()))));
      for (var answer : answers) answer.get(call.patienceMs(), MILLISECONDS);
      return due;
    });
  }

  /** The request continues beside the next try, so that the late answer of a slow cluster still keeps the handlers running. */
  private static CompletableFuture<?> send(Channel channel, List<Attempt> attempts) {
    var request = ExtendLeasesRequest.newBuilder().setLeaseDuration(Times.proto(Attempt.LEASE_MS));
    for (Attempt attempt : attempts) request.addLeaseTokens(attempt.job.getLeaseToken());
    long askedAt = Times.now();
    var answer = new Answer<ExtendLeasesResponse>();
    WorkerServiceGrpc.newStub(channel).withDeadlineAfter(Attempt.LEASE_MS, MILLISECONDS).extendLeases(request.build(), answer);
    return answer.thenAccept(response -> apply(response, attempts, askedAt));
  }

  private static void apply(ExtendLeasesResponse response, List<Attempt> attempts, long askedAt) {
    GearmeshException other = null;
    for (int i = 0; i < attempts.size(); i++) {
      LeaseExtension extension = response.getExtensions(i);
      GearmeshException error = extension.hasError() ? GearmeshException.of(extension.getError(), null) : null;
      if (error == null) attempts.get(i).update(extension.getLease(), askedAt, Times.now() - askedAt + Attempt.EXTEND_MS);
      else if (error.is("LEASE_LOST") || error.is("NOT_FOUND")) attempts.get(i).isGone = true;
      else other = error;
    }
    if (other != null) throw other;
  }

  /** Makes one try to send the latest progress. After a failure, that progress is due again. */
  static void sendProgress(Nodes nodes, Attempt attempt) {
    Progress progress = attempt.progress.getAndSet(null);
    if (progress == null || attempt.isGone) return;
    var request = ReportProgressRequest.newBuilder().setLeaseToken(attempt.job.getLeaseToken()).setProgress(progress).build();
    try {
      var response = new Call(nodes, Call.UNLIMITED).repeating(error -> false)
          .run(channel -> WorkerServiceGrpc.newBlockingStub(channel).reportProgress(request));
      if (response.getLease().getCancelRequested()) attempt.stop(JobContext.Stop.CANCELLED);
    } catch (GearmeshException e) {
      if (Call.isTemporary(e)) attempt.progress.compareAndSet(null, progress);
      Nodes.LOG.debug("the progress of job {} was not sent", attempt.job.getJobId(), e);
    }
  }
}
