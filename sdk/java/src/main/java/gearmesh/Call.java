package gearmesh;

import io.grpc.Attributes;
import io.grpc.CallOptions;
import io.grpc.Channel;
import io.grpc.ClientCall;
import io.grpc.ClientStreamTracer;
import io.grpc.Context;
import io.grpc.ManagedChannel;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.Status.Code;
import java.util.Set;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;

/** One request, which is repeated at one node after the other until it has an answer or its time has passed. Used by one thread. */
final class Call {
  /** One try. It must be safe to repeat. */
  interface Send<T> {
    T to(Try channel) throws Exception;
  }

  static final long UNLIMITED = Long.MAX_VALUE / 4;
  /** A node that misses a shorter deadline has not failed. */
  private static final long FAIR_MS = 500;
  private static final Set<Code> TEMPORARY =
      Set.of(Code.UNAVAILABLE, Code.ABORTED, Code.DEADLINE_EXCEEDED, Code.CANCELLED, Code.UNKNOWN, Code.INTERNAL);

  private final Nodes nodes;
  private final long limitMs;
  private long endsAt;
  private long patienceMs = 5_000;
  private Predicate<GearmeshException> repeats = Call::isTemporary;
  private boolean isUnknown;
  private int timeouts;

  Call(Nodes nodes, long limitMs) {
    this.nodes = nodes;
    this.limitMs = limitMs;
    progressed();
  }

  /** Sets the time after which the first try counts as lost. It doubles up to three times, so that a slow cluster gets enough. */
  Call patience(long ms) {
    patienceMs = ms;
    return this;
  }

  /** Returns the time after which the present try counts as lost. */
  long patienceMs() {
    return patienceMs << Math.min(timeouts, 3);
  }

  /** Sets the errors after which the request is repeated. */
  Call repeating(Predicate<GearmeshException> errors) {
    repeats = errors;
    return this;
  }

  /** Begins the time limit anew. */
  void progressed() {
    endsAt = Times.now() + limitMs;
  }

  /** Returns true if a failed try may have been applied. */
  boolean isUnknown() {
    return isUnknown;
  }

  /** Returns true if the node has failed, or has too many requests at this moment. */
  static boolean isTemporary(GearmeshException error) {
    return (TEMPORARY.contains(error.code) && !(error.info != null && error.is("INTERNAL"))) || error.limit().equals("pending-bytes-max");
  }

  /** Returns the answer. Throws the error of the last try, whose outcome is unknown if that of any try is. */
  <T> T run(Send<T> send) {
    for (int failures = 0; ; failures++) {
      var attempt = new Try(nodes.current(), Math.min(patienceMs(), endsAt - Times.now()));
      GearmeshException error;
      try {
        throwIfEnded();
        attempt.token = nodes.token();
        return send.to(attempt);
      } catch (Exception e) {
        if (e instanceof InterruptedException) Thread.currentThread().interrupt();
        error = GearmeshException.of(e);
      }
      isUnknown |= attempt.isSent && error.isUnknown();
      throwIfEnded();
      if (error.code == Code.DEADLINE_EXCEEDED) timeouts++;
      boolean isOwnLimit = error.code == Code.DEADLINE_EXCEEDED && attempt.deadlineMs < FAIR_MS;
      // A renewed client certificate needs a new connection.
      if ((TEMPORARY.contains(error.code) && !isOwnLimit) || error.code == Code.UNAUTHENTICATED) {
        nodes.leave(attempt.channel, error.reason() + ": " + error.text);
      }
      long pauseMs = pauseAfter(error, failures);
      if (error.code == Code.UNAUTHENTICATED && failures < 3 && hasOtherToken(attempt.token)) pauseMs = 0;
      else if (!repeats.test(error)) throw error.with(isUnknown, null);
      if (Times.now() + pauseMs >= endsAt) throw error.with(isUnknown, null);
      try {
        Thread.sleep(pauseMs);
      } catch (InterruptedException e) {
        Thread.currentThread().interrupt();
      }
    }
  }

  private boolean hasOtherToken(String used) {
    try {
      return !nodes.token().equals(used);
    } catch (GearmeshException e) {
      return false;
    }
  }

  private static long pauseAfter(GearmeshException error, int failures) {
    if (error.code == Code.UNAUTHENTICATED || error.code == Code.PERMISSION_DENIED) return 2_000;
    long backoff = ThreadLocalRandom.current().nextLong(20, 40) << Math.min(failures, 4);
    return error.code == Code.RESOURCE_EXHAUSTED ? Math.min(error.retryMs, 5_000) + backoff : backoff;
  }

  private void throwIfEnded() {
    if (nodes.isClosed()) throw new GearmeshException(Code.CANCELLED, "CLOSED", "the client is closed", null).with(isUnknown, null);
    if (Thread.currentThread().isInterrupted() || Context.current().isCancelled()) {
      throw new GearmeshException(Code.CANCELLED, "CANCELLED", "the thread was interrupted, or its gRPC context has ended", null)
          .with(isUnknown, null);
    }
  }

  /** Gives calls the token, gives unary calls a default deadline, and notices whether a request may have left the process. */
  static final class Try extends Channel {
    final ManagedChannel channel;
    final long deadlineMs;
    String token = "";
    volatile boolean isSent;

    Try(ManagedChannel channel, long deadlineMs) {
      this.channel = channel;
      this.deadlineMs = deadlineMs;
    }

    @Override
    public <Q, A> ClientCall<Q, A> newCall(MethodDescriptor<Q, A> method, CallOptions given) {
      CallOptions options = given.withStreamTracerFactory(new ClientStreamTracer.Factory() {
        @Override
        public ClientStreamTracer newClientStreamTracer(ClientStreamTracer.StreamInfo info, Metadata headers) {
          return new ClientStreamTracer() {
            @Override
            public void streamCreated(Attributes transport, Metadata sent) {
              isSent = true;
            }
          };
        }
      });
      if (method.getType() == MethodDescriptor.MethodType.UNARY && options.getDeadline() == null) {
        options = options.withDeadlineAfter(deadlineMs, TimeUnit.MILLISECONDS);
      }
      return Nodes.withToken(channel.newCall(method, options), token);
    }

    @Override
    public String authority() {
      return channel.authority();
    }
  }
}
