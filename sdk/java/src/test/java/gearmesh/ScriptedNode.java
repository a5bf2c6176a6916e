package gearmesh;

import com.google.protobuf.Any;
import com.google.protobuf.ByteString;
import com.google.protobuf.Message;
import com.google.rpc.ErrorInfo;
import gearmesh.v1.*;
import io.grpc.Metadata;
import io.grpc.Server;
import io.grpc.ServerCall;
import io.grpc.ServerCallHandler;
import io.grpc.ServerInterceptor;
import io.grpc.Status.Code;
import io.grpc.inprocess.InProcessChannelBuilder;
import io.grpc.inprocess.InProcessServerBuilder;
import io.grpc.protobuf.StatusProto;
import io.grpc.stub.StreamObserver;
import java.io.IOException;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Supplier;

/**
 * A node with one queue. As in a cluster, a repeated request id returns the same leases. Each outcome of ReportOutcomes also appears as
 * the request of its single call, and a refusal of that request becomes its result.
 */
final class ScriptedNode implements AutoCloseable, JobServiceGrpc.AsyncService, WorkerServiceGrpc.AsyncService, ServerInterceptor {
  final List<Message> requests = new CopyOnWriteArrayList<>();
  final List<String> tokens = new CopyOnWriteArrayList<>();
  /** Runs after the effect of a request. It can throw a status in place of the answer. */
  volatile Consumer<Message> hook = request -> {};
  volatile Function<JobSpec, SubmitResult> submission = spec -> SubmitResult.newBuilder().setJobId(spec.getId()).build();
  volatile Function<Long, LeaseExtension> extension = token -> LeaseExtension.getDefaultInstance();
  /** True: the node lacks ReportOutcomes. */
  volatile boolean lacksReportOutcomes;
  private final String name = InProcessServerBuilder.generateName();
  private final Server server;
  private final List<Gearmesh> clients = new ArrayList<>();
  private final Queue<Assignment> queue = new ArrayDeque<>();
  private final Map<String, List<Assignment>> leases = new HashMap<>();
  private int count;

  ScriptedNode() throws IOException {
    server = InProcessServerBuilder.forName(name).addService(JobServiceGrpc.bindService(this))
        .addService(WorkerServiceGrpc.bindService(this)).intercept(this).build().start();
  }

  static com.google.rpc.Status status(Code code, String reason) {
    var info = ErrorInfo.newBuilder().setDomain("gearmesh").setReason(reason).putMetadata("outcome", "NOT_APPLIED").build();
    return com.google.rpc.Status.newBuilder().setCode(code.value()).setMessage("scripted").addDetails(Any.pack(info)).build();
  }

  /** Waits in a hook, or in a test. */
  static void until(BooleanSupplier condition) {
    while (!condition.getAsBoolean()) LockSupport.parkNanos(1_000_000);
  }

  static RuntimeException refusal(Code code, String reason) {
    return StatusProto.toStatusRuntimeException(status(code, reason));
  }

  Gearmesh client(Gearmesh.Builder builder, Supplier<String> token) {
    clients.add(new Gearmesh(new Nodes(List.of(name), "test", target -> InProcessChannelBuilder.forName(target).build(), token), builder));
    return clients.get(clients.size() - 1);
  }

  /** Queues a job of the function "f". Its id is its payload. */
  synchronized void add(String text, Consumer<Assignment.Builder> change) {
    var job = Assignment.newBuilder().setFunction("f").setJobId(text).setLeaseToken(++count).setPayload(ByteString.copyFromUtf8(text));
    change.accept(job);
    queue.add(job.build());
    notifyAll();
  }

  void add(String text) {
    add(text, job -> {});
  }

  <T> List<T> all(Class<T> type) {
    return requests.stream().filter(type::isInstance).map(type::cast).toList();
  }

  /** Waits for the request of this type with this number, from 1. */
  <T> T await(Class<T> type, int number) throws InterruptedException {
    while (all(type).size() < number) Thread.sleep(5);
    return all(type).get(number - 1);
  }

  private synchronized LeaseJobsResponse lease(LeaseJobsRequest request, boolean mayWait) {
    try {
      if (mayWait && queue.isEmpty() && !leases.containsKey(request.getRequestId())) wait(20);
    } catch (InterruptedException e) {
      throw new IllegalStateException(e);
    }
    var jobs = new ArrayList<Assignment>();
    while (!leases.containsKey(request.getRequestId()) && jobs.size() < request.getMaxJobs() && !queue.isEmpty()) jobs.add(queue.remove());
    if (!jobs.isEmpty()) leases.put(request.getRequestId(), jobs);
    return LeaseJobsResponse.newBuilder().addAllAssignments(leases.getOrDefault(request.getRequestId(), jobs)).build();
  }

  private <T> void answer(Message request, StreamObserver<T> call, T response) {
    requests.add(request);
    try {
      hook.accept(request);
    } catch (RuntimeException e) {
      call.onError(e);
      return;
    }
    call.onNext(response);
    call.onCompleted();
  }

  @Override
  public <Q, A> ServerCall.Listener<Q> interceptCall(ServerCall<Q, A> call, Metadata headers, ServerCallHandler<Q, A> next) {
    tokens.add(headers.get(Metadata.Key.of("authorization", Metadata.ASCII_STRING_MARSHALLER)));
    return next.startCall(call, headers);
  }

  @Override
  public void submitJobs(SubmitJobsRequest request, StreamObserver<SubmitJobsResponse> call) {
    answer(request, call, SubmitJobsResponse.newBuilder().addAllResults(request.getJobsList().stream().map(submission).toList()).build());
  }

  /** Reports the success of a job once it has been completed. */
  @Override
  public void watchJob(WatchJobRequest request, StreamObserver<JobEvent> call) {
    boolean hasEnded = all(CompleteJobRequest.class).stream().anyMatch(one -> one.getJobId().equals(request.getJobId()));
    if (!hasEnded) LockSupport.parkNanos(10_000_000);
    call.onNext(hasEnded ? JobEvent.newBuilder().setKind(JobEventKind.JOB_EVENT_KIND_ENDED).setState(JobState.JOB_STATE_SUCCEEDED).build()
        : JobEvent.getDefaultInstance());
    call.onCompleted();
  }

  @Override
  public void leaseJobs(LeaseJobsRequest request, StreamObserver<LeaseJobsResponse> call) {
    answer(request, call, lease(request, true));
  }

  @Override
  public void extendLeases(ExtendLeasesRequest request, StreamObserver<ExtendLeasesResponse> call) {
    answer(request, call, ExtendLeasesResponse.newBuilder().addAllExtensions(request.getLeaseTokensList().stream().map(extension).toList()).build());
  }

  @Override
  public void completeJob(CompleteJobRequest request, StreamObserver<CompleteJobResponse> call) {
    answer(request, call, CompleteJobResponse.getDefaultInstance());
  }

  @Override
  public void reportOutcomes(ReportOutcomesRequest request, StreamObserver<ReportOutcomesResponse> call) {
    var response = ReportOutcomesResponse.newBuilder();
    requests.add(request);
    try {
      if (lacksReportOutcomes) throw Code.UNIMPLEMENTED.toStatus().asRuntimeException();
      response.setNext(lease(request.getNext(), false));
      hook.accept(request);
      for (JobOutcome outcome : request.getOutcomesList()) apply(single(outcome), response.addResultsBuilder());
    } catch (RuntimeException e) {
      call.onError(e);
      return;
    }
    call.onNext(response.build());
    call.onCompleted();
  }

  private void apply(Message outcome, OutcomeResult.Builder result) {
    requests.add(outcome);
    try {
      hook.accept(outcome);
    } catch (RuntimeException e) {
      var status = StatusProto.fromThrowable(e);
      if (status == null || status.getDetailsCount() == 0) throw e;
      result.setError(status);
    }
  }

  private static Message single(JobOutcome one) {
    return switch (one.getKind()) {
      case OUTCOME_KIND_COMPLETE -> CompleteJobRequest.newBuilder().setJobId(one.getJobId()).setResult(one.getResult())
          .setResultContentType(one.getResultContentType()).build();
      case OUTCOME_KIND_FAIL -> FailJobRequest.newBuilder().setJobId(one.getJobId()).setError(one.getError()).setRetryable(one.getRetryable())
          .setRetryAfter(one.getRetryAfter()).build();
      case OUTCOME_KIND_SNOOZE -> SnoozeJobRequest.newBuilder().setJobId(one.getJobId()).setDelay(one.getRetryAfter()).build();
      default -> ReleaseJobRequest.newBuilder().setJobId(one.getJobId()).setReason(one.getReason()).build();
    };
  }

  @Override
  public void failJob(FailJobRequest request, StreamObserver<FailJobResponse> call) {
    answer(request, call, FailJobResponse.getDefaultInstance());
  }

  @Override
  public void snoozeJob(SnoozeJobRequest request, StreamObserver<SnoozeJobResponse> call) {
    answer(request, call, SnoozeJobResponse.getDefaultInstance());
  }

  @Override
  public void releaseJob(ReleaseJobRequest request, StreamObserver<ReleaseJobResponse> call) {
    answer(request, call, ReleaseJobResponse.getDefaultInstance());
  }

  @Override
  public void appendLog(AppendLogRequest request, StreamObserver<AppendLogResponse> call) {
    answer(request, call, AppendLogResponse.getDefaultInstance());
  }

  @Override
  public void reportProgress(ReportProgressRequest request, StreamObserver<ReportProgressResponse> call) {
    answer(request, call, ReportProgressResponse.getDefaultInstance());
  }

  @Override
  public void close() {
    clients.forEach(Gearmesh::close);
    server.shutdownNow();
  }
}
