package gearmesh;

import gearmesh.v1.Assignment;
import java.util.List;
import java.util.function.Supplier;

/** Surrounds submissions and attempts with spans. These defaults record nothing. */
interface Tracing {
  /** Begins the spans of submissions. Returns what ends them, on any thread. */
  default Runnable submit(String namespace, List<Submitter.Item> items) {
    return () -> {};
  }

  default Ending process(Assignment job, Supplier<Ending> attempt) {
    return attempt.get();
  }
}
