package gearmesh;

import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.atomic.AtomicReference;

/** Runs an attempt inside its interceptors. None of them can make a job succeed whose handler has not. */
final class Interception {
  private Interception() {}

  static Ending run(List<Interceptor> chain, JobContext job, Callable<Ending> handler) throws Exception {
    if (chain.isEmpty()) return handler.call();
    // The latest run counts, because an interceptor may repeat the handler.
    var latest = new AtomicReference<FutureTask<Ending>>();
    chain.get(0).around(job, () -> {
      var inner = new FutureTask<>(() -> run(chain.subList(1, chain.size()), job, handler));
      latest.set(inner);
      inner.run();
      endOf(inner);
      return null;
    });
    FutureTask<Ending> inner = latest.get();
    if (inner == null || !inner.isDone()) throw new IllegalStateException("an interceptor has returned without running the attempt to its end");
    return endOf(inner);
  }

  private static Ending endOf(FutureTask<Ending> done) throws Exception {
    try {
      return done.get();
    } catch (ExecutionException e) {
      if (e.getCause() instanceof Error error) throw error;
      throw e.getCause() instanceof Exception cause ? cause : e;
    }
  }
}
