package programs;

import gearmesh.Gearmesh;
import gearmesh.JobType;

/** A worker for the benchmark, whose handler does nothing. Its arguments are the function and the concurrency. */
public final class Empty {
  public static void main(String[] args) {
    Gearmesh.fromEnvironment().worker(Integer.parseInt(args[1])).consume(JobType.of(args[0], byte[].class, Void.class), (input, job) -> {}).start();
  }
}
