import com.github.f4b6a3.ulid.UlidCreator;
import com.google.protobuf.ByteString;
import com.google.protobuf.Duration;
import gearmesh.v1.*;
import io.grpc.Grpc;
import io.grpc.InsecureChannelCredentials;
import io.grpc.ManagedChannel;
import io.grpc.Metadata;
import io.grpc.Status;
import io.grpc.Status.Code;
import io.grpc.StatusRuntimeException;
import io.grpc.TlsChannelCredentials;
import io.grpc.stub.MetadataUtils;
import java.io.BufferedReader;
import java.io.File;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.PrintWriter;
import java.io.StringWriter;
import java.nio.charset.StandardCharsets;
import java.security.GeneralSecurityException;
import java.security.MessageDigest;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.locks.LockSupport;

/** A client and a worker with gRPC stubs. Both continue when a node is lost. docs/using/grpc.md shows how to run them. */
public class Reverse {
  static final Set<Code> TEMPORARY =
      Set.of(Code.UNAVAILABLE, Code.ABORTED, Code.DEADLINE_EXCEEDED, Code.UNKNOWN, Code.INTERNAL, Code.CANCELLED);
  /** A larger payload or result is uploaded in chunks of this size. */
  static final int CHUNK_BYTES = 128 * 1024;
  /** The default duration of a lease, for an answer without a remaining time. */
  static final Duration LEASE = Duration.newBuilder().setSeconds(60).build();
  static final long EXTEND_MS = 5_000;
  /** Longest pause before a repetition. It is shorter for the calls that extend or end a lease. */
  static final long PAUSE_MS = 5_000;
  static final long LEASE_PAUSE_MS = 1_000;
  /** Time for which a job may continue after SIGTERM. */
  static final long FINISH_MS = 10_000;
  static final Metadata.Key<byte[]> DETAILS = Metadata.Key.of("grpc-status-details-bin", Metadata.BINARY_BYTE_MARSHALLER);
  static final List<ManagedChannel> nodes = new ArrayList<>();
  /** Position of the node that gets the calls. */
  static volatile int current;
  static volatile boolean stopping;
  static volatile long finishByMs = Long.MAX_VALUE;

  public static void main(String[] args) throws Exception {
    for (String endpoint : System.getenv().getOrDefault("GEARMESH_ENDPOINT", "127.0.0.1:7730").split(",")) nodes.add(connect(endpoint));
    switch (args.length == 0 ? "" : args[0]) {
      case "work" -> work();
      case "submit" -> {
        var texts = args.length > 1 ? Arrays.stream(args).skip(1) : new BufferedReader(new InputStreamReader(System.in)).lines();
        for (var each = texts.iterator(); each.hasNext(); ) System.out.println(submit(each.next()));
      }
      default -> throw new IllegalArgumentException("usage: Reverse work | submit [TEXT...]");
    }
  }

  static ManagedChannel connect(String endpoint) throws IOException {
    String ca = System.getenv("GEARMESH_TLS_CA");
    String token = System.getenv("GEARMESH_TOKEN");
    var credentials = ca == null ? InsecureChannelCredentials.create() : TlsChannelCredentials.newBuilder().trustManager(new File(ca)).build();
    var headers = new Metadata();
    headers.put(Metadata.Key.of("gearmesh-blobs", Metadata.ASCII_STRING_MARSHALLER), "download");
    if (ca != null && token != null) headers.put(Metadata.Key.of("authorization", Metadata.ASCII_STRING_MARSHALLER), "Bearer " + token);
    return Grpc.newChannelBuilder(endpoint, credentials).proxyDetector(address -> null)
        .keepAliveTime(10, TimeUnit.SECONDS).keepAliveTimeout(5, TimeUnit.SECONDS)
        .intercept(MetadataUtils.newAttachHeadersInterceptor(headers)).build();
  }

  static String submit(String text) throws Exception {
    ByteString payload = ByteString.copyFromUtf8(text);
    var spec = JobSpec.newBuilder().setFunction("reverse");
    if (payload.size() > CHUNK_BYTES) spec.setPayloadBlob(upload(payload));
    else spec.setPayload(payload);
    // With its own id, a repeated submission creates no second job.
    String id = UlidCreator.getUlid().toString();
    call(() -> jobs().withDeadlineAfter(10, TimeUnit.SECONDS).submitJob(SubmitJobRequest.newBuilder().setJob(spec.setId(id)).build()));
    JobEvent ended = call(() -> {
      var events = jobs().watchJob(WatchJobRequest.newBuilder().setJobId(id).build());
      JobEvent last = events.next();
      while (events.hasNext()) last = events.next();
      return last;
    });
    if (ended.getState() != JobState.JOB_STATE_SUCCEEDED) throw new IllegalStateException(ended.getError().getMessage());
    var request = DownloadPayloadRequest.newBuilder().setJobId(id).setPart(PayloadPart.PAYLOAD_PART_RESULT).build();
    return (ended.hasResultBlob() ? download(ended.getResultBlob(), request) : ended.getResult()).toStringUtf8();
  }

  static String handle(String text) throws Exception {
    return new StringBuilder(text).reverse().toString();
  }

  static void work() throws InterruptedException {
    var stopped = new CompletableFuture<Void>();
    Runtime.getRuntime().addShutdownHook(new Thread(() -> {
      stopping = true;
      finishByMs = nowMs() + FINISH_MS;
      stopped.completeOnTimeout(null, 25, TimeUnit.SECONDS).join();
    }));
    try {
      var poll = LeaseJobsRequest.newBuilder().setWorkerName("java").addFunctions("reverse")
          .setWait(Duration.newBuilder().setSeconds(3)).setRequestId(UUID.randomUUID().toString());
      while (!stopping) {
        List<Assignment> jobs = call(() -> workers().leaseJobs(poll.build())).getAssignmentsList();
        // The request id changes only after a job was received. Until then, each call returns the same lease.
        while (!jobs.isEmpty()) jobs = supervise(jobs.get(0), poll.setRequestId(UUID.randomUUID().toString()).build());
      }
    } finally {
      stopped.complete(null);
    }
  }

  /** Runs the job in a thread, and returns the next jobs if the cluster has answered with some. A job that is stopped early is returned. */
  static List<Assignment> supervise(Assignment job, LeaseJobsRequest poll) throws InterruptedException {
    var stopped = new AtomicBoolean();
    var next = new CompletableFuture<List<Assignment>>();
    var thread = new Thread(() -> next.complete(run(job, poll, stopped)));
    thread.setDaemon(true);
    boolean starts = !stopping;
    if (starts) {
      thread.start();
      if (keepLease(job, thread)) return next.getNow(List.of());
    }
    stopped.set(true);
    thread.interrupt();
    thread.join(5_000);
    report(job, () -> workers().releaseJob(ReleaseJobRequest.newBuilder().setJobId(job.getJobId()).setLeaseToken(job.getLeaseToken())
        .setReason(starts ? "the worker has stopped it" : "NOT_STARTED").build()));
    return next.getNow(List.of());
  }

  /** Extends the lease until the thread ends. Returns false earlier at a cancellation, a lost lease or FINISH_MS after the stop. */
  static boolean keepLease(Assignment job, Thread thread) throws InterruptedException {
    var request = ExtendLeasesRequest.newBuilder().addLeaseTokens(job.getLeaseToken()).build();
    LeaseStatus status = job.getLease();
    long asked = nowMs();
    while (!status.getCancelRequested()) {
      Duration remaining = status.hasRemaining() ? status.getRemaining() : LEASE;
      long ends = asked + remaining.getSeconds() * 1_000 + remaining.getNanos() / 1_000_000;
      do {
        thread.join(200);
        if (!thread.isAlive()) return true;
        if (nowMs() > finishByMs) return false;
      } while (nowMs() < Math.min(asked + EXTEND_MS, ends));
      asked = nowMs();
      try {
        LeaseExtension extension = call(() -> workers().extendLeases(request), LEASE_PAUSE_MS, ends).getExtensions(0);
        if (extension.hasError()) return false;
        status = extension.getLease();
      } catch (StatusRuntimeException e) {
        return false;
      }
    }
    return false;
  }

  static List<Assignment> run(Assignment job, LeaseJobsRequest poll, AtomicBoolean stopped) {
    try {
      var input = DownloadPayloadRequest.newBuilder()
          .setJobId(job.getJobId()).setLeaseToken(job.getLeaseToken()).setPart(PayloadPart.PAYLOAD_PART_PAYLOAD).build();
      ByteString payload = job.hasPayloadBlob() ? download(job.getPayloadBlob(), input) : job.getPayload();
      ByteString result = ByteString.copyFromUtf8(handle(payload.toStringUtf8()));
      if (stopped.get()) return List.of();
      var request = CompleteJobRequest.newBuilder().setJobId(job.getJobId()).setLeaseToken(job.getLeaseToken());
      if (result.size() > CHUNK_BYTES) request.setResultBlob(upload(result));
      else request.setResult(result);
      if (!stopping) request.setNext(poll);
      return call(() -> workers().completeJob(request.build()), LEASE_PAUSE_MS, Long.MAX_VALUE).getNext().getAssignmentsList();
    } catch (Throwable e) { // Exception lacks StackOverflowError, AssertionError and NoClassDefFoundError.
      if (stopped.get()) return List.of();
      var stack = new StringWriter();
      e.printStackTrace(new PrintWriter(stack));
      var error = JobError.newBuilder().setCode(e.getClass().getName())
          .setMessage("%.4000s".formatted(Objects.toString(e.getMessage(), ""))).setStack("%.200000s".formatted(stack));
      report(job, () -> workers().failJob(FailJobRequest.newBuilder()
          .setJobId(job.getJobId()).setLeaseToken(job.getLeaseToken()).setRetryable(true).setError(error).build()));
      return List.of();
    }
  }

  /** Reports a failure or a release. The cluster rejects it if the lease has ended. */
  static void report(Assignment job, Callable<?> send) {
    try {
      call(send, LEASE_PAUSE_MS, Long.MAX_VALUE);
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

  static ByteString download(Blob blob, DownloadPayloadRequest request) throws IOException, GeneralSecurityException {
    ByteString all = call(() -> {
      var chunks = payloads().downloadPayload(request);
      ByteString bytes = ByteString.EMPTY;
      while (chunks.hasNext()) bytes = bytes.concat(chunks.read().getData());
      return bytes;
    });
    byte[] sha256 = MessageDigest.getInstance("SHA-256").digest(all.toByteArray());
    if (!blob.getSha256().equals(ByteString.copyFrom(sha256))) throw new IOException("the download is damaged");
    return all;
  }

  static <T> T call(Callable<T> send) {
    return call(send, PAUSE_MS, Long.MAX_VALUE);
  }

  /** Sends a call to one node after the other, until one answers or `untilMs`. All calls of this program are safe to repeat. */
  static <T> T call(Callable<T> send, long longestPauseMs, long untilMs) {
    // A growing pause lets an overloaded cluster recover.
    for (long pauseMs = 500; ; pauseMs = Math.min(2 * pauseMs, longestPauseMs)) {
      // A handler may have left its thread interrupted, which would cancel every call.
      Thread.interrupted();
      int node = current;
      try {
        return send.call();
      } catch (Exception e) {
        if (!isTemporary(e) || nowMs() > untilMs) throw Status.fromThrowable(e).asRuntimeException();
        System.err.println("trying again: " + e.getMessage());
        // The backoff of the channel grows to 2 minutes during an outage, and has no setting.
        nodes.get(node).resetConnectBackoff();
        // Another thread may have left this node already.
        if (current == node) current = (node + 1) % nodes.size();
        LockSupport.parkNanos(ThreadLocalRandom.current().nextLong(pauseMs / 5, pauseMs) * 1_000_000);
      }
    }
  }

  /** RESOURCE_EXHAUSTED has a RetryInfo if a limit is reached for now, and none if the request is too large. */
  static boolean isTemporary(Exception e) {
    Code code = Status.fromThrowable(e).getCode();
    if (code != Code.RESOURCE_EXHAUSTED) return TEMPORARY.contains(code);
    Metadata trailers = Status.trailersFromThrowable(e);
    byte[] details = trailers == null ? null : trailers.get(DETAILS);
    return details != null && new String(details, StandardCharsets.ISO_8859_1).contains("google.rpc.RetryInfo");
  }

  static long nowMs() {
    return System.nanoTime() / 1_000_000;
  }

  static PayloadServiceGrpc.PayloadServiceBlockingV2Stub payloads() {
    return PayloadServiceGrpc.newBlockingV2Stub(nodes.get(current));
  }

  static JobServiceGrpc.JobServiceBlockingStub jobs() {
    return JobServiceGrpc.newBlockingStub(nodes.get(current));
  }

  static WorkerServiceGrpc.WorkerServiceBlockingStub workers() {
    return WorkerServiceGrpc.newBlockingStub(nodes.get(current)).withDeadlineAfter(10, TimeUnit.SECONDS);
  }
}
