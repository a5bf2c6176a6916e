package programs;

import gearmesh.Gearmesh;
import gearmesh.JobType;
import java.nio.charset.StandardCharsets;

/**
 * The workers of test/fleet/overload. The arguments are the numbers of slots for short jobs and for jobs that never end. Each line of the
 * output is "begin", "finish" or "abort", and the payload.
 */
public final class Overloaded {
  private static final int SLOTS = 64;

  public static void main(String[] args) throws Exception {
    for (int i = 0; i < Integer.parseInt(args[0]); i += SLOTS) start("short", SLOTS, 10);
    start("long-java", Integer.parseInt(args[1]), Long.MAX_VALUE);
    // The input ends with the load.
    while (System.in.read() >= 0) {}
    Runtime.getRuntime().halt(0);
  }

  private static void start(String function, int slots, long ms) {
    Gearmesh.fromEnvironment().worker(slots).consume(JobType.of(function, byte[].class, Void.class), (payload, job) -> {
      String name = new String(payload, StandardCharsets.UTF_8).strip();
      System.out.println("begin " + name);
      try {
        Thread.sleep(ms);
      } finally {
        System.out.println((job.stopReason() == null ? "finish " : "abort ") + name);
      }
    }).start();
  }
}
