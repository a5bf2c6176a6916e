package gearmesh;

import com.google.protobuf.ByteString;
import gearmesh.v1.ApplySchedulesRequest;
import gearmesh.v1.ApplySchedulesResponse;
import gearmesh.v1.Assignment;
import gearmesh.v1.Blob;
import gearmesh.v1.Disposition;
import gearmesh.v1.JobError;
import gearmesh.v1.JobServiceGrpc;
import gearmesh.v1.JobSpec;
import gearmesh.v1.LeaseJobsRequest;
import gearmesh.v1.LeaseJobsResponse;
import gearmesh.v1.PayloadServiceGrpc;
import gearmesh.v1.Progress;
import gearmesh.v1.ScheduleServiceGrpc;
import gearmesh.v1.SubmitJobsRequest;
import gearmesh.v1.SubmitJobsResponse;
import gearmesh.v1.UploadPayloadRequest;
import gearmesh.v1.UploadPayloadResponse;
import gearmesh.v1.WorkerServiceGrpc;
import io.grpc.Server;
import io.grpc.inprocess.InProcessChannelBuilder;
import io.grpc.inprocess.InProcessServerBuilder;
import io.grpc.stub.ServerCallStreamObserver;
import io.grpc.stub.StreamObserver;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * Tests submissions and handlers without a cluster. It accepts and records every job, and runs none: workers of its client stay
 * idle, schedules have no effect, and other calls fail with UNIMPLEMENTED. Values are encoded and decoded as with a cluster.
 */
public final class FakeGearmesh implements AutoCloseable {
  /**
   * The end of an attempt.
   *
   * @param result the decoded result after a success
   * @param error the error after a failure, otherwise null
   * @param retryable true if the failure allows another attempt
   * @param delay the delay of a snooze, which has no error, or of {@link JobFailure#retryAfter}; otherwise null
   * @param progress the last progress, if any
   */
  public record Outcome<R>(@Nullable R result, @Nullable JobError error, boolean retryable, @Nullable Duration delay,
      @Nullable Progress progress) {}

  private final List<JobSpec> specs = new CopyOnWriteArrayList<>();
  private final Map<String, ByteString> uploads = new ConcurrentHashMap<>();
  private final Server server;
  private final Gearmesh client;

  /** Creates a fake with the default mapper. */
  public FakeGearmesh() {
    this(Gearmesh.builder());
  }

  /** Creates a fake with the mapper and the tracing of the builder. */
  public FakeGearmesh(Gearmesh.Builder builder) {
    String name = InProcessServerBuilder.generateName();
    var calls = new Calls();
    try {
      server = InProcessServerBuilder.forName(name).directExecutor()
          .addServices(List.of(JobServiceGrpc.bindService(calls), WorkerServiceGrpc.bindService(calls), PayloadServiceGrpc.bindService(calls),
              ScheduleServiceGrpc.bindService(calls))).build().start();
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
    client = new Gearmesh(new Nodes(List.of(name), "default", target -> InProcessChannelBuilder.forName(target).build(), null), builder);
  }

  /** Returns the client for the code under test. */
  public Gearmesh client() {
    return client;
  }

  /** Returns the inputs of the submitted jobs of a function, oldest first. */
  public <I extends @Nullable Object> List<I> inputs(JobType<I, ?> type) {
    return specs(type).stream().map(spec -> type.decodeInput(client.json, new Content(spec.getPayload(), spec.getContentType()))).toList();
  }

  /** Returns the submitted jobs of a function with their options, oldest first. */
  public List<JobSpec> specs(JobType<?, ?> type) {
    return specs.stream().filter(spec -> spec.getFunction().equals(type.name())).toList();
  }

  /** Runs the first attempt of a job on this thread. The job has the key and the metadata of the type's options. Throws INVALID_RESULT as a ticket does. */
  public <I extends @Nullable Object, R> Outcome<R> run(JobType<I, R> type, I input, Handler<I, R> handler) {
    JobSpec.Builder spec = new Submitter.Item(client.json, type.job(input)).spec;
    var attempt = new Attempt(Assignment.newBuilder().setJobId(new Ids().next()).setNamespace(client.namespace()).setFunction(type.name())
        .setLeaseToken(1).setAttempt(1).setMaxAttempts(spec.getRetry().getMaxAttempts()).setKey(spec.getKey())
        .putAllMetadata(spec.getMetadataMap()).build());
    Ending ending;
    try {
      ending = new Route<>(type, handler).run(client.json, new Content(spec.getPayload(), spec.getContentType()), new JobContext(attempt));
    } catch (Exception e) {
      ending = Ending.of(e);
    }
    Progress progress = attempt.progress.get();
    if (ending instanceof Ending.Fail fail) {
      return new Outcome<>(null, fail.error(), fail.retryable(), fail.delayMs() == null ? null : Duration.ofMillis(fail.delayMs()), progress);
    }
    if (ending instanceof Ending.Snooze snooze) return new Outcome<>(null, null, false, Duration.ofMillis(snooze.delayMs()), progress);
    return new Outcome<>(type.decodeResult(client.json, ((Ending.Complete) ending).result()), null, false, null, progress);
  }

  @Override
  public void close() {
    client.close();
    server.shutdownNow();
  }

  private static <T> void answer(StreamObserver<T> call, T response) {
    call.onNext(response);
    call.onCompleted();
  }

  private final class Calls implements JobServiceGrpc.AsyncService, WorkerServiceGrpc.AsyncService, PayloadServiceGrpc.AsyncService,
      ScheduleServiceGrpc.AsyncService {
    @Override
    public void submitJobs(SubmitJobsRequest request, StreamObserver<SubmitJobsResponse> call) {
      var response = SubmitJobsResponse.newBuilder();
      for (JobSpec spec : request.getJobsList()) {
        ByteString payload = uploads.getOrDefault(spec.getPayloadBlob().getId(), spec.getPayload());
        specs.add(spec.toBuilder().clearPayloadBlob().setPayload(payload).build());
        response.addResultsBuilder().setJobId(spec.getId()).setDisposition(Disposition.DISPOSITION_CREATED);
      }
      answer(call, response.build());
    }

    @Override
    public StreamObserver<UploadPayloadRequest> uploadPayload(StreamObserver<UploadPayloadResponse> call) {
      String id = UUID.randomUUID().toString();
      return new StreamObserver<>() {
        @Override
        public void onNext(UploadPayloadRequest part) {
          uploads.merge(id, part.getData(), ByteString::concat);
        }

        @Override
        public void onError(Throwable error) {
          uploads.remove(id);
        }

        @Override
        public void onCompleted() {
          answer(call, UploadPayloadResponse.newBuilder().setBlob(Blob.newBuilder().setId(id)).build());
        }
      };
    }

    @Override
    public void leaseJobs(LeaseJobsRequest request, StreamObserver<LeaseJobsResponse> call) {
      // With a handler, the answer to a cancelled call throws nothing.
      ((ServerCallStreamObserver<LeaseJobsResponse>) call).setOnCancelHandler(() -> {});
      CompletableFuture.delayedExecutor(Times.millis(request.getWait()), TimeUnit.MILLISECONDS, Runnable::run)
          .execute(() -> answer(call, LeaseJobsResponse.getDefaultInstance()));
    }

    @Override
    public void applySchedules(ApplySchedulesRequest request, StreamObserver<ApplySchedulesResponse> call) {
      answer(call, ApplySchedulesResponse.getDefaultInstance());
    }
  }
}
