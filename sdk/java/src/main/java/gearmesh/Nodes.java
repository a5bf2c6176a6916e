package gearmesh;

import io.grpc.CallOptions;
import io.grpc.Channel;
import io.grpc.ClientCall;
import io.grpc.ForwardingClientCall.SimpleForwardingClientCall;
import io.grpc.ForwardingClientCallListener.SimpleForwardingClientCallListener;
import io.grpc.ManagedChannel;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.Status;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.function.Function;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The connection to one node at a time. After a failure, a new channel to the next endpoint replaces it. A new channel has no backoff,
 * which would grow to two minutes, reads the certificates again, and leaves a frozen node behind an address that balances connections.
 */
final class Nodes extends Channel {
  static final Logger LOG = LoggerFactory.getLogger("gearmesh");
  private static final Metadata.Key<String> AUTHORIZATION = Metadata.Key.of("authorization", Metadata.ASCII_STRING_MARSHALLER);
  /** Shortest time between two rounds through all endpoints. It bounds the connections during an outage, however many calls wait. */
  private static final long ROUND_MS = 500;
  private static final long WARNING_MS = 10_000;

  final String namespace;
  private final List<String> endpoints;
  private final Function<String, ManagedChannel> open;
  private final @Nullable Supplier<String> tokens;
  /** Replaced channels whose calls may still run. */
  private final List<ManagedChannel> replaced = new ArrayList<>();
  private volatile ManagedChannel current;
  private volatile boolean isClosed;
  private int position;
  private long roundAt = -ROUND_MS;
  private long warnedAt = -WARNING_MS;

  Nodes(List<String> endpoints, String namespace, Function<String, ManagedChannel> open, @Nullable Supplier<String> tokens) {
    this.endpoints = new ArrayList<>(endpoints);
    Collections.shuffle(this.endpoints);
    this.namespace = namespace;
    this.open = open;
    this.tokens = tokens;
    this.current = open.apply(this.endpoints.get(0));
  }

  ManagedChannel current() {
    return current;
  }

  boolean isClosed() {
    return isClosed;
  }

  /** Returns the present token, or "". */
  String token() {
    try {
      return tokens == null ? "" : tokens.get();
    } catch (RuntimeException e) {
      throw new GearmeshException(Status.Code.UNAUTHENTICATED, "UNAUTHENTICATED", "the supplier of the token has failed: " + e, e);
    }
  }

  /** Moves to the next endpoint, unless another call has already replaced the failed channel. */
  synchronized void leave(ManagedChannel failed, String why) {
    if (failed != current || isClosed) return;
    long now = Times.now();
    if (position == 0) {
      if (now - roundAt < ROUND_MS) return;
      roundAt = now;
    }
    if (now - warnedAt >= WARNING_MS) {
      warnedAt = now;
      LOG.warn("a call to {} has failed; trying again on a new connection: {}", endpoints.get(position), why);
    }
    position = (position + 1) % endpoints.size();
    current = open.apply(endpoints.get(position));
    replaced.removeIf(ManagedChannel::isTerminated);
    replaced.add(failed.shutdown());
  }

  synchronized void close() {
    isClosed = true;
    current.shutdownNow();
    replaced.forEach(ManagedChannel::shutdownNow);
  }

  static <Q, A> ClientCall<Q, A> withToken(ClientCall<Q, A> call, String token) {
    return token.isEmpty() ? call : new SimpleForwardingClientCall<>(call) {
      @Override
      public void start(Listener<A> listener, Metadata headers) {
        headers.put(AUTHORIZATION, "Bearer " + token);
        super.start(listener, headers);
      }
    };
  }

  /** Begins a call of the application's own stubs. It is not repeated, but its failure moves later calls to the next node. */
  @Override
  public <Q, A> ClientCall<Q, A> newCall(MethodDescriptor<Q, A> method, CallOptions options) {
    ManagedChannel channel = current;
    return new SimpleForwardingClientCall<>(withToken(channel.newCall(method, options), token())) {
      @Override
      public void start(Listener<A> listener, Metadata headers) {
        super.start(new SimpleForwardingClientCallListener<>(listener) {
          @Override
          public void onClose(Status status, Metadata trailers) {
            Status.Code code = status.getCode();
            if (code == Status.Code.UNAVAILABLE || code == Status.Code.DEADLINE_EXCEEDED) leave(channel, code.name());
            super.onClose(status, trailers);
          }
        }, headers);
      }
    };
  }

  @Override
  public String authority() {
    return current.authority();
  }
}
