package gearmesh;

import io.grpc.Status.Code;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/** Sends the submissions for which no thread waits, in their order and in batches. Its thread keeps the JVM alive until all are sent. */
final class Background {
  private static final int BATCH_MAX = 1_000;
  /** Completes the futures, because their dependent actions may block. */
  private static final ExecutorService ACTIONS = Executors.newCachedThreadPool(Worker.daemons("gearmesh-future-"));

  private record Pending(Submitter.Item item, long endsAt, CompletableFuture<?> future, Runnable end) {}

  private final Submitter submitter;
  private final long timeoutMs;
  private final Queue<Pending> pending = new ArrayDeque<>();
  private @Nullable Thread sender;

  Background(Submitter submitter, long timeoutMs) {
    this.submitter = submitter;
    this.timeoutMs = timeoutMs;
  }

  /** {@code result} runs when the item has its result or its error. What it returns or throws completes the future. */
  synchronized <T> CompletableFuture<T> submit(Submitter.Item item, Supplier<T> result) {
    if (sender == null) {
      var thread = new Thread(this::sendAll, "gearmesh-submitter");
      thread.setDaemon(false);
      thread.start();
      sender = thread;
    }
    var future = new CompletableFuture<T>();
    pending.add(new Pending(item, Times.now() + timeoutMs, future, () -> {
      try {
        future.complete(result.get());
      } catch (Throwable e) {
        future.completeExceptionally(e);
      }
    }));
    return future;
  }

  /** Waits until all submissions have ended, at most for the timeout. An interruption ends the wait. */
  synchronized void flush() {
    long until = Times.now() + timeoutMs;
    try {
      for (long left = timeoutMs; sender != null && left > 0; left = until - Times.now()) wait(left);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }

  private void sendAll() {
    for (List<Pending> batch = take(); !batch.isEmpty(); batch = take()) {
      while (!batch.isEmpty()) batch = send(batch);
    }
  }

  /** Tries the batch until the timeout of its oldest job, give or take a tenth. Returns the younger jobs that may still succeed. */
  private List<Pending> send(List<Pending> batch) {
    for (Pending one : batch) {
      if (one.future.isDone()) fail(one, Code.CANCELLED, "the future has ended before the job was accepted", null);
      else if (Times.now() > one.endsAt) fail(one, Code.DEADLINE_EXCEEDED, "the timeout has passed behind earlier submissions", null);
    }
    List<Pending> open = batch.stream().filter(one -> one.item.isOpen()).toList();
    long marginMs = timeoutMs / 10;
    try {
      if (!open.isEmpty()) submitter.submit(open.stream().map(Pending::item).toList(), Math.max(marginMs, open.get(0).endsAt - Times.now()));
    } catch (Throwable e) {
      open.forEach(one -> one.item.isUnknown = true);
      for (Pending one : open) if (one.item.isOpen()) fail(one, Code.INTERNAL, e.toString(), e);
    }
    var again = new ArrayList<Pending>();
    for (Pending one : batch) {
      GearmeshException error = one.item.error;
      boolean isEarly = !open.isEmpty() && one.endsAt > Math.max(open.get(0).endsAt, Times.now() + marginMs);
      if (isEarly && error != null && error.code != Code.CANCELLED && Call.isTemporary(error)) {
        one.item.error = null;
        again.add(one);
      } else {
        ACTIONS.execute(one.end);
      }
    }
    return again;
  }

  private static void fail(Pending one, Code code, String text, @Nullable Throwable cause) {
    one.item.fail(new GearmeshException(code, code.name(), text, cause));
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
