package gearmesh;

import gearmesh.v1.Assignment;
import java.util.List;
import java.util.function.Supplier;

/** Surrounds submissions and attempts with spans. These defaults record nothing. */
interface Tracing {
  default void submit(String namespace, List<Submitter.Item> items, Runnable send) {
    send.run();
  }

  default Ending process(Assignment job, Supplier<Ending> attempt) {
    return attempt.get();
  }
}
