import com.github.f4b6a3.ulid.UlidCreator;
import com.google.protobuf.ByteString;
import com.google.protobuf.Duration;
import gearmesh.v1.*;
import io.grpc.Channel;
import io.grpc.ManagedChannelBuilder;
import io.grpc.Status;
import io.grpc.Status.Code;
import io.grpc.StatusRuntimeException;
import java.io.PrintWriter;
import java.io.StringWriter;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;

/** A client and a worker with gRPC stubs. Both continue when a node is lost. docs/using/grpc.md shows how to run them. */
public class Reverse {
  static final Set<Code> TEMPORARY =
      Set.of(Code.UNAVAILABLE, Code.ABORTED, Code.DEADLINE_EXCEEDED, Code.UNKNOWN, Code.INTERNAL, Code.CANCELLED);
  /** A larger payload or result is uploaded in chunks of this size. */
  static final int CHUNK_BYTES = 128 * 1024;
  static final List<Channel> nodes = new ArrayList<>();
  /** Position of the node that gets the calls. */
  static volatile int current;
  static volatile boolean stopping;

  public static void main(String[] args) throws InterruptedException {
    for (String endpoint : System.getenv().getOrDefault("GEARMESH_ENDPOINT", "127.0.0.1:7730").split(",")) {
      nodes.add(ManagedChannelBuilder.forTarget(endpoint).usePlaintext().proxyDetector(address -> null).build());
    }
    switch (args.length == 0 ? "" : args[0]) {
      case "work" -> work();
      case "submit" -> {
        for (int i = 1; i < args.length; i++) System.out.println(submit(args[i]));
      }
      default -> throw new IllegalArgumentException("usage: Reverse work | submit TEXT...");
    }
  }

  static String submit(String text) {
    ByteString payload = ByteString.copyFromUtf8(text);
    var spec = JobSpec.newBuilder().setFunction("reverse");
    if (payload.size() > CHUNK_BYTES) spec.setPayloadBlob(upload(payload));
    else spec.setPayload(payload);
    // With its own id, a repeated submission creates no second job.
    String id = UlidCreator.getUlid().toString();
    call(() -> jobs().submitJob(SubmitJobRequest.newBuilder().setJob(spec.setId(id)).build()));
    JobEvent ended = call(() -> {
      var events = jobs().watchJob(WatchJobRequest.newBuilder().setJobId(id).build());
      JobEvent last = events.next();
      while (events.hasNext()) last = events.next();
      return last;
    });
    if (ended.getState() != JobState.JOB_STATE_SUCCEEDED) throw new IllegalStateException(ended.getError().getMessage());
    return (ended.hasResultBlob() ? download(id, PayloadPart.PAYLOAD_PART_RESULT) : ended.getResult()).toStringUtf8();
  }

  static String handle(String text) throws Exception {
    return new StringBuilder(text).reverse().toString();
  }

  static void work() throws InterruptedException {
    var stopped = new CompletableFuture<Void>();
    Runtime.getRuntime().addShutdownHook(new Thread(() -> {
      stopping = true;
      stopped.completeOnTimeout(null, 10, TimeUnit.SECONDS).join();
    }));
    try {
      while (!stopping) {
        // With the same request id, a repeated call returns the same lease.
        var poll = LeaseJobsRequest.newBuilder().setWorkerName("java").addFunctions("reverse")
            .setWait(Duration.newBuilder().setSeconds(3)).setRequestId(UUID.randomUUID().toString()).build();
        for (Assignment job : call(() -> workers().leaseJobs(poll)).getAssignmentsList()) supervise(job);
      }
    } finally {
      stopped.complete(null);
    }
  }

  /** Runs the job in a thread, and extends its lease of one minute. A stopping worker returns the job, which uses no attempt. */
  static void supervise(Assignment job) throws InterruptedException {
    var thread = new Thread(() -> run(job));
    if (!stopping) thread.start();
    for (int second = 1; !stopping; second++) {
      thread.join(1000);
      if (!thread.isAlive()) return;
      if (second % 15 == 0) call(() -> workers().extendLeases(ExtendLeasesRequest.newBuilder().addLeaseTokens(job.getLeaseToken()).build()));
    }
    report(job, () -> workers().releaseJob(ReleaseJobRequest.newBuilder()
        .setJobId(job.getJobId()).setLeaseToken(job.getLeaseToken()).setReason("the worker stops").build()));
  }

  static void run(Assignment job) {
    try {
      ByteString payload = job.hasPayloadBlob() ? download(job.getJobId(), PayloadPart.PAYLOAD_PART_PAYLOAD) : job.getPayload();
      ByteString result = ByteString.copyFromUtf8(handle(payload.toStringUtf8()));
      var request = CompleteJobRequest.newBuilder().setJobId(job.getJobId()).setLeaseToken(job.getLeaseToken());
      if (result.size() > CHUNK_BYTES) request.setResultBlob(upload(result));
      else request.setResult(result);
      call(() -> workers().completeJob(request.build()));
    } catch (Throwable e) { // Exception lacks StackOverflowError, AssertionError and NoClassDefFoundError.
      var stack = new StringWriter();
      e.printStackTrace(new PrintWriter(stack));
      var error = JobError.newBuilder().setCode(e.getClass().getName())
          .setMessage("%.4000s".formatted(Objects.toString(e.getMessage(), ""))).setStack("%.200000s".formatted(stack));
      report(job, () -> workers().failJob(FailJobRequest.newBuilder()
          .setJobId(job.getJobId()).setLeaseToken(job.getLeaseToken()).setRetryable(true).setError(error).build()));
    }
  }

  /** Reports a failure or a release. The cluster rejects it if the lease has ended. */
  static void report(Assignment job, Callable<?> send) {
    try {
      call(send);
    } catch (StatusRuntimeException e) {
      System.err.println("the outcome of job " + job.getJobId() + " was rejected: " + e.getMessage());
    }
  }

  static Blob upload(ByteString bytes) {
    return call(() -> {
      var upload = payloads().uploadPayload();
      for (int at = 0; at < bytes.size(); at += CHUNK_BYTES) {
        upload.write(UploadPayloadRequest.newBuilder().setData(bytes.substring(at, Math.min(at + CHUNK_BYTES, bytes.size()))).build());
      }
      upload.halfClose();
      return upload.read().getBlob();
    });
  }

  static ByteString download(String id, PayloadPart part) {
    return call(() -> {
      var chunks = payloads().downloadPayload(DownloadPayloadRequest.newBuilder().setJobId(id).setPart(part).build());
      ByteString bytes = ByteString.EMPTY;
      while (chunks.hasNext()) bytes = bytes.concat(chunks.read().getData());
      return bytes;
    });
  }

  /** Sends a call to one node after the other, until one answers. All calls of this program are safe to repeat. */
  static <T> T call(Callable<T> send) {
    while (true) {
      // A handler may have left its thread interrupted, which would cancel every call.
      Thread.interrupted();
      try {
        return send.call();
      } catch (Exception e) {
        Status status = Status.fromThrowable(e);
        if (!TEMPORARY.contains(status.getCode())) throw status.asRuntimeException();
        System.err.println("trying the next node: " + e.getMessage());
        current = (current + 1) % nodes.size();
        LockSupport.parkNanos(ThreadLocalRandom.current().nextLong(100, 500) * 1_000_000);
      }
    }
  }

  static PayloadServiceGrpc.PayloadServiceBlockingV2Stub payloads() {
    return PayloadServiceGrpc.newBlockingV2Stub(nodes.get(current)).withDeadlineAfter(10, TimeUnit.MINUTES);
  }

  static JobServiceGrpc.JobServiceBlockingStub jobs() {
    return JobServiceGrpc.newBlockingStub(nodes.get(current)).withDeadlineAfter(15, TimeUnit.SECONDS);
  }

  static WorkerServiceGrpc.WorkerServiceBlockingStub workers() {
    return WorkerServiceGrpc.newBlockingStub(nodes.get(current)).withDeadlineAfter(15, TimeUnit.SECONDS);
  }
}
