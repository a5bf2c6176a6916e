package gearmesh;

import org.jspecify.annotations.Nullable;

/** A handler with its types. */
record Route<I extends @Nullable Object, R extends @Nullable Object>(JobType<I, R> type, Handler<I, R> handler) {
  /** Decodes the input, calls the handler and encodes its result. A retry would not mend a wrong type, so that fails the job. */
  Ending run(Json json, Content payload, JobContext job) throws Exception {
    I input;
    try {
      input = type.decodeInput(json, payload);
    } catch (IllegalArgumentException e) {
      throw JobFailure.permanent("INVALID_INPUT", String.valueOf(e.getMessage()), e.getCause());
    }
    R result = handler.handle(input, job);
    if (Thread.currentThread().isInterrupted()) {
      throw new InterruptedException("the handler has returned on an interrupted thread, so its work may be incomplete");
    }
    try {
      return new Ending.Complete(Content.of(json, type.result, result, "the result of " + type.name()));
    } catch (IllegalArgumentException e) {
      throw JobFailure.permanent("INVALID_RESULT", String.valueOf(e.getMessage()), e.getCause());
    }
  }
}
