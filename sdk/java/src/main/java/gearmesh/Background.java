package gearmesh;

import static java.util.concurrent.TimeUnit.MILLISECONDS;

import io.grpc.Status.Code;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Sends the submissions for which no thread waits, in their order and in batches. Its threads keep the JVM alive until all are sent, and
 * until the actions of their futures have ended.
 */
final class Background {
  private static final int BATCH_MAX = 1_000;
  /** Memory of the submissions whose actions have not ended. Each counts with its request and with ITEM_BYTES. */
  private static final long BYTES_MAX = 16 << 20;
  private static final int ITEM_BYTES = 1 << 10;
  private static final int THREADS = 32;
  /** Time for which {@link #close} waits for the end of any action, in addition to the timeout. */
  private static final long ACTION_MS = 30_000;

  private record Pending(Submitter.Item item, long endsAt, CompletableFuture<?> future, Runnable end) {}

  private final Submitter submitter;
  private final Nodes nodes;
  private final long timeoutMs;
  private final Queue<Pending> pending = new ArrayDeque<>();
  private final ThreadLocal<Boolean> isInAction = ThreadLocal.withInitial(() -> false);
  private final Executor actions = threads();
  /** Completes the futures that actions have created, because these may wait for them on all threads of {@code actions}. */
  private final Executor innerActions = threads();
  private @Nullable Thread sender;
  private long bytes;

  Background(Submitter submitter, Nodes nodes, long timeoutMs) {
    this.submitter = submitter;
    this.nodes = nodes;
    this.timeoutMs = timeoutMs;
  }

  private static Executor threads() {
    var pool = new ThreadPoolExecutor(THREADS, THREADS, 100, MILLISECONDS, new LinkedBlockingQueue<>(), task -> thread(task, "gearmesh-future"));
    pool.allowCoreThreadTimeOut(true);
    return pool;
  }

  private static Thread thread(Runnable task, String name) {
    var thread = new Thread(task, name);
    thread.setDaemon(false);
    return thread;
  }

  /** Waits for room. {@code result} runs when the item has its result or its error. What it returns or throws completes the future. */
  synchronized <T> CompletableFuture<T> submit(Submitter.Item item, Supplier<T> result) {
    // An action occupies room itself, so it must not wait for more.
    if (!isInAction.get() && !await(timeoutMs, () -> bytes < BYTES_MAX)) {
      Code code = Thread.currentThread().isInterrupted() ? Code.CANCELLED : Code.DEADLINE_EXCEEDED;
      fail(item, code, "earlier submissions and the actions of their futures still fill the client's buffer of 16 MiB", null);
    }
    if (nodes.isClosed()) item.fail(new GearmeshException(Code.CANCELLED, "CLOSED", "the client is closed", null));
    if (!item.isOpen()) return new CompletableFuture<T>().completeAsync(result, Runnable::run);
    if (sender == null) {
      Thread thread = thread(this::sendAll, "gearmesh-submitter");
      thread.start();
      sender = thread;
    }
    var future = new CompletableFuture<T>();
    Executor threads = isInAction.get() ? innerActions : actions;
    long size = (long) ITEM_BYTES + item.spec.build().getSerializedSize();
    bytes += size;
    pending.add(new Pending(item, Times.now() + timeoutMs, future, () -> threads.execute(() -> {
      isInAction.set(true);
      try {
        future.complete(result.get());
      } catch (Throwable e) {
        future.completeExceptionally(e);
      }
      release(size);
    })));
    return future;
  }

  private synchronized void release(long size) {
    bytes -= size;
    notifyAll();
  }

  /**
   * Lets submissions and actions use the connections for at most the timeout, closes those, and waits for the remaining actions. An
   * interruption ends the waits. An action waits for no action, and throws nothing.
   */
  synchronized void close() {
    await(timeoutMs, () -> sender == null && (bytes == 0 || isInAction.get()));
    nodes.close();
    while (bytes > 0 && !isInAction.get() && !Thread.currentThread().isInterrupted()) {
      long before = bytes;
      // An action that calls System.exit waits for the shutdown hook that has called this method.
      if (!await(timeoutMs + ACTION_MS, () -> bytes < before) && !Thread.currentThread().isInterrupted()) {
        throw new GearmeshException(Code.DEADLINE_EXCEEDED, "DEADLINE_EXCEEDED", "an action on a future of submitAsync does not end", null).with(true, null);
      }
    }
  }

  /** Returns false if the time has passed first, or if the thread is interrupted. */
  private synchronized boolean await(long ms, BooleanSupplier condition) {
    long until = Times.now() + ms;
    try {
      for (long left = ms; !condition.getAsBoolean() && left > 0; left = until - Times.now()) wait(left);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
    return condition.getAsBoolean();
  }

  private void sendAll() {
    for (List<Pending> batch = take(); !batch.isEmpty(); batch = take()) {
      while (!batch.isEmpty()) batch = send(batch);
    }
  }

  /** Tries the batch until the timeout of its oldest job, give or take a tenth. Returns the younger jobs that may still succeed. */
  private List<Pending> send(List<Pending> batch) {
    for (Pending one : batch) {
      if (one.future.isDone()) fail(one.item, Code.CANCELLED, "the future has ended before the job was accepted", null);
      else if (Times.now() > one.endsAt) fail(one.item, Code.DEADLINE_EXCEEDED, "the timeout has passed behind earlier submissions", null);
    }
    List<Pending> open = batch.stream().filter(one -> one.item.isOpen()).toList();
    long marginMs = timeoutMs / 10;
    try {
      if (!open.isEmpty()) submitter.submit(open.stream().map(Pending::item).toList(), Math.max(marginMs, open.get(0).endsAt - Times.now()));
    } catch (Throwable e) {
      open.forEach(one -> one.item.isUnknown = true);
      for (Pending one : open) if (one.item.isOpen()) fail(one.item, Code.INTERNAL, e.toString(), e);
    }
    var again = new ArrayList<Pending>();
    for (Pending one : batch) {
      GearmeshException error = one.item.error;
      boolean isEarly = !open.isEmpty() && one.endsAt > Math.max(open.get(0).endsAt, Times.now() + marginMs);
      if (isEarly && error != null && error.code != Code.CANCELLED && Call.isTemporary(error)) {
        one.item.error = null;
        again.add(one);
      } else {
        one.end.run();
      }
    }
    return again;
  }

  private static void fail(Submitter.Item item, Code code, String text, @Nullable Throwable cause) {
    item.fail(new GearmeshException(code, code.name(), text, cause));
  }

  /** Returns no submission when the thread must end. An upload has its own batch, because its failure would be that of all. */
  private synchronized List<Pending> take() {
    var batch = new ArrayList<Pending>();
    while (!pending.isEmpty() && batch.size() < BATCH_MAX) {
      if (!batch.isEmpty() && (batch.get(0).item.needsUpload || pending.element().item.needsUpload)) break;
      batch.add(pending.remove());
    }
    if (batch.isEmpty()) {
      sender = null;
      notifyAll();
    }
    return batch;
  }
}
