package gearmesh;

import java.util.concurrent.CompletionStage;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import org.jspecify.annotations.Nullable;

/** A handler with its types. */
record Route<I extends @Nullable Object, R extends @Nullable Object>(JobType<I, R> type, Handler<I, R> handler) {
  /** Decodes the input, calls the handler and encodes its result. No retry would mend a wrong input, and none must repeat finished work. */
  Ending run(Json json, Content payload, JobContext job) throws Exception {
    I input;
    try {
      input = type.decodeInput(json, payload);
    } catch (IllegalArgumentException e) {
      throw JobFailure.permanent("INVALID_INPUT", String.valueOf(e.getMessage()), e.getCause());
    }
    Object result = awaited(handler.handle(input, job));
    if (Thread.currentThread().isInterrupted()) {
      throw new InterruptedException("the handler has returned on an interrupted thread, so its work may be incomplete");
    }
    try {
      return new Ending.Complete(Content.of(json, type.result, result, "the result of " + type.name()));
    } catch (IllegalArgumentException e) {
      return new Ending.Complete(Content.invalidResult(String.valueOf(e.getMessage())));
    }
  }

  /** A future is no result: its work has not ended, or has failed. */
  private static @Nullable Object awaited(@Nullable Object value) throws Exception {
    if (!((value instanceof CompletionStage<?> stage ? stage.toCompletableFuture() : value) instanceof Future<?> future)) return value;
    try {
      return future.get();
    } catch (ExecutionException e) {
      throw e.getCause() instanceof Exception cause ? cause : e;
    } catch (InterruptedException e) {
      future.cancel(true);
      throw e;
    }
  }
}
