package gearmesh;

import static java.util.concurrent.TimeUnit.MILLISECONDS;

import com.google.protobuf.ByteString;
import gearmesh.v1.Disposition;
import gearmesh.v1.DownloadPayloadRequest;
import gearmesh.v1.JobEvent;
import gearmesh.v1.JobEventKind;
import gearmesh.v1.JobServiceGrpc;
import gearmesh.v1.JobState;
import gearmesh.v1.PayloadPart;
import gearmesh.v1.WatchJobRequest;
import io.grpc.Channel;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import java.time.Duration;
import org.jspecify.annotations.Nullable;

/** An accepted job. */
public final class Ticket<R extends @Nullable Object> {
  /** A watch is renewed after this time. The first event of the new one shows that the node still serves. */
  private static final long WATCH_MS = 5_000;

  private final Gearmesh client;
  private final JobType<?, R> type;
  private final String id;
  private final Disposition disposition;

  Ticket(Gearmesh client, JobType<?, R> type, String id, Disposition disposition) {
    this.client = client;
    this.type = type;
    this.id = id;
    this.disposition = disposition;
  }

  /** Returns the id of the job. */
  public String id() {
    return id;
  }

  /** Returns true if the submission has joined an earlier job with the same unique key. {@link #id} is then that of this job. */
  public boolean joined() {
    return disposition == Disposition.DISPOSITION_COALESCED || disposition == Disposition.DISPOSITION_REPLACED;
  }

  /**
   * Waits for the end of the job, and returns its result. That is null for {@code Void}, and if the handler has returned null.
   *
   * @throws JobFailedException if the job has ended without a result
   * @throws GearmeshException with an unknown outcome, for example DEADLINE_EXCEEDED after the timeout. The job continues. With
   *     INVALID_RESULT, the job has succeeded, but its worker could not send the result
   * @throws IllegalArgumentException if the result has another type
   */
  public @Nullable R result(Duration timeout) {
    long endsAt = Times.now() + Times.limit("timeout", timeout);
    client.awaited.merge(type.name(), 1, Integer::sum);
    try {
      JobEvent last;
      do {
        last = new Call(client.nodes, endsAt - Times.now()).run(channel -> watch(channel, Math.min(WATCH_MS, endsAt - Times.now())));
      } while (last.getKind() != JobEventKind.JOB_EVENT_KIND_ENDED && Times.now() < endsAt);
      if (last.getKind() != JobEventKind.JOB_EVENT_KIND_ENDED) {
        throw new GearmeshException(Status.Code.DEADLINE_EXCEEDED, "DEADLINE_EXCEEDED", "the job has not ended within " + timeout, null);
      }
      if (last.getState() != JobState.JOB_STATE_SUCCEEDED) throw new JobFailedException(id, last.getState(), last.getError());
      var request = DownloadPayloadRequest.newBuilder().setNamespace(client.namespace()).setJobId(id).setPart(PayloadPart.PAYLOAD_PART_RESULT);
      ByteString bytes = last.hasResultBlob() ? Blobs.download(client.call(), request, last.getResultBlob()) : last.getResult();
      return type.decodeResult(client.json, new Content(bytes, last.getResultContentType()));
    } catch (GearmeshException e) {
      throw e.with(true, id);
    } finally {
      client.awaited.computeIfPresent(type.name(), (name, count) -> count == 1 ? null : count - 1);
    }
  }

  /** Returns the last event within the time. Throws if there is none. */
  private JobEvent watch(Channel channel, long ms) {
    var events = JobServiceGrpc.newBlockingStub(channel).withDeadlineAfter(ms, MILLISECONDS)
        .watchJob(WatchJobRequest.newBuilder().setNamespace(client.namespace()).setJobId(id).build());
    JobEvent last = events.next();
    try {
      while (events.hasNext()) last = events.next();
    } catch (StatusRuntimeException e) {
      if (e.getStatus().getCode() != Status.Code.DEADLINE_EXCEEDED && last.getKind() != JobEventKind.JOB_EVENT_KIND_ENDED) throw e;
    }
    return last;
  }
}
