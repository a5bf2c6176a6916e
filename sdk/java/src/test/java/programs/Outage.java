package programs;

import gearmesh.Gearmesh;
import gearmesh.JobType;
import java.lang.management.ManagementFactory;
import java.time.Duration;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;

/** Submits 200 MB while no node answers. Prints the failures that have reached their slow actions, and the highest number of threads. */
public final class Outage {
  public static void main(String[] args) {
    var type = JobType.of("mail", byte[].class, Void.class);
    var saved = new AtomicInteger();
    try (var client = Gearmesh.builder().timeout(Duration.ofMillis(300)).build()) {
      for (int i = 0; i < 2_000; i++) {
        byte[] input = new byte[100_000];
        client.submitAsync(type, input).exceptionally(error -> {
          LockSupport.parkNanos(20_000_000);
          saved.addAndGet(input.length / 100_000);
          return null;
        });
      }
    }
    System.out.println(saved + " " + ManagementFactory.getThreadMXBean().getPeakThreadCount());
    System.exit(0);
  }
}
