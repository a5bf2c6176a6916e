package gearmesh;

import java.util.concurrent.Callable;

/** Surrounds each attempt of a worker, for example with fields of the MDC or a timer. */
@FunctionalInterface
public interface Interceptor {
  /**
   * Must run {@code attempt}, which decodes the input and calls the handler, and throws if that fails. An exception from here fails the
   * attempt. The attempt also fails if this method catches the handler's exception, or returns before the handler has ended.
   */
  void around(JobContext job, Callable<?> attempt) throws Exception;
}
