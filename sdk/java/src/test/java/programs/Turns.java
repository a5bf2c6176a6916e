package programs;

import gearmesh.Gearmesh;
import gearmesh.JobType;
import gearmesh.Worker;
import java.util.Collections;
import java.util.Scanner;
import java.util.concurrent.Callable;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;

/**
 * Loads for the benchmark, which also runs them with the library of a release. Each line of the input is "submit" or "work", a function,
 * the number of threads or slots, and the number of jobs for each of them. Each line of the output is the rate in jobs per second.
 */
public final class Turns {
  public static void main(String[] args) throws Exception {
    try (Gearmesh client = Gearmesh.fromEnvironment()) {
      for (var input = new Scanner(System.in, "UTF-8"); input.hasNext(); ) {
        boolean submits = input.next().equals("submit");
        var type = JobType.of(input.next(), byte[].class, Void.class);
        int threads = input.nextInt();
        int each = input.nextInt();
        long nanos = submits ? submit(client, type, threads, each) : work(client, type, threads, threads * each);
        System.out.println(1e9 * threads * each / nanos);
      }
    }
  }

  private static long submit(Gearmesh client, JobType<byte[], Void> type, int threads, int each) throws Exception {
    ExecutorService pool = Executors.newFixedThreadPool(threads);
    Callable<Void> task = () -> {
      for (int i = 0; i < each; i++) client.submit(type, new byte[1_024]);
      return null;
    };
    long began = System.nanoTime();
    for (Future<Void> done : pool.invokeAll(Collections.nCopies(threads, task))) done.get();
    long nanos = System.nanoTime() - began;
    pool.shutdown();
    return nanos;
  }

  private static long work(Gearmesh client, JobType<byte[], Void> type, int slots, int jobs) throws Exception {
    client.submitAll(Collections.nCopies(jobs, type.job(new byte[0])));
    var left = new CountDownLatch(jobs);
    long began = System.nanoTime();
    Worker worker = client.worker(slots).consume(type, (input, job) -> left.countDown()).start();
    left.await();
    long nanos = System.nanoTime() - began;
    worker.close();
    return nanos;
  }
}
