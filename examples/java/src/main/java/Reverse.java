import com.github.f4b6a3.ulid.UlidCreator;
import com.google.protobuf.ByteString;
import com.google.protobuf.Duration;
import gearmesh.v1.*;
import io.grpc.Channel;
import io.grpc.ManagedChannelBuilder;
import io.grpc.Status.Code;
import io.grpc.StatusRuntimeException;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;

/** A client and a worker with gRPC stubs. Both continue when a node is lost. docs/using/grpc.md shows how to run them. */
public class Reverse {
  static final Set<Code> TEMPORARY =
      Set.of(Code.UNAVAILABLE, Code.ABORTED, Code.DEADLINE_EXCEEDED, Code.UNKNOWN, Code.INTERNAL, Code.CANCELLED);
  /** Calls go to the first node. */
  static final List<Channel> nodes = new ArrayList<>();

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

  static String submit(String text) throws InterruptedException {
    // With its own id, a repeated submission creates no second job.
    String id = UlidCreator.getUlid().toString();
    var spec = JobSpec.newBuilder().setId(id).setFunction("reverse").setPayload(ByteString.copyFromUtf8(text));
    call(() -> jobs().submitJob(SubmitJobRequest.newBuilder().setJob(spec).build()));
    JobEvent ended = call(() -> {
      var events = jobs().watchJob(WatchJobRequest.newBuilder().setJobId(id).build());
      JobEvent last = events.next();
      while (events.hasNext()) last = events.next();
      return last;
    });
    if (ended.getState() != JobState.JOB_STATE_SUCCEEDED) throw new IllegalStateException(ended.getError().getMessage());
    return ended.getResult().toStringUtf8();
  }

  static void work() throws InterruptedException {
    while (true) {
      // With the same request id, a repeated call returns the same lease. It lasts a minute; longer work needs ExtendLeases.
      var poll = LeaseJobsRequest.newBuilder().setWorkerName("java").addFunctions("reverse")
          .setWait(Duration.newBuilder().setSeconds(10)).setRequestId(UUID.randomUUID().toString()).build();
      for (Assignment job : call(() -> workers().leaseJobs(poll)).getAssignmentsList()) {
        try {
          call(run(job));
        } catch (StatusRuntimeException e) {
          System.err.println("the outcome of job " + job.getJobId() + " was rejected: " + e.getMessage());
        }
      }
    }
  }

  /** Runs a job, and returns the call that reports its outcome. */
  static Supplier<?> run(Assignment job) {
    try {
      if (job.hasPayloadBlob()) throw new IllegalArgumentException("the payload needs DownloadPayload");
      String result = new StringBuilder(job.getPayload().toStringUtf8()).reverse().toString();
      return () -> workers().completeJob(CompleteJobRequest.newBuilder()
          .setJobId(job.getJobId()).setLeaseToken(job.getLeaseToken()).setResult(ByteString.copyFromUtf8(result)).build());
    } catch (RuntimeException e) {
      var error = JobError.newBuilder().setCode(e.getClass().getName()).setMessage("%.1000s".formatted(e.getMessage()));
      return () -> workers().failJob(FailJobRequest.newBuilder()
          .setJobId(job.getJobId()).setLeaseToken(job.getLeaseToken()).setRetryable(true).setError(error).build());
    }
  }

  /** Sends a call to one node after the other, until one answers. All calls of this program are safe to repeat. */
  static <T> T call(Supplier<T> send) throws InterruptedException {
    while (true) {
      try {
        return send.get();
      } catch (StatusRuntimeException e) {
        if (!TEMPORARY.contains(e.getStatus().getCode())) throw e;
        System.err.println("trying the next node: " + e.getMessage());
        Collections.rotate(nodes, -1);
        Thread.sleep(ThreadLocalRandom.current().nextLong(100, 500));
      }
    }
  }

  static JobServiceGrpc.JobServiceBlockingStub jobs() {
    return JobServiceGrpc.newBlockingStub(nodes.get(0)).withDeadlineAfter(15, TimeUnit.SECONDS);
  }

  static WorkerServiceGrpc.WorkerServiceBlockingStub workers() {
    return WorkerServiceGrpc.newBlockingStub(nodes.get(0)).withDeadlineAfter(15, TimeUnit.SECONDS);
  }
}
