package programs;

import com.fasterxml.jackson.core.type.TypeReference;
import gearmesh.Gearmesh;
import gearmesh.Handler;
import gearmesh.JobOptions;
import gearmesh.JobType;
import gearmesh.ScheduleSet;
import gearmesh.Worker;
import java.io.IOException;
import java.time.Duration;
import java.time.ZoneOffset;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Scanner;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.IntFunction;
import java.util.function.IntUnaryOperator;
import java.util.stream.IntStream;

/** The driver of this library for the benchmark. {@code Driver} in test/bench/width/drivers.ts describes its input and output. */
public final class Width {
  record Order(int order, String to) {}

  private interface Scene {
    int play(int units) throws Exception;
  }

  private static final int UNIT_BYTES = 10_000;
  private static final int LANES = 64;
  private static final Order ORDER = new Order(17, "ada@example.com");
  private static final Duration WAIT = Duration.ofMinutes(5);
  private static final Duration MS = Duration.ofMillis(1);
  private static final JobOptions NONE = new JobOptions();

  private final Gearmesh client = Gearmesh.fromEnvironment();
  private final Worker.Builder worker = client.worker(LANES);
  private final ExecutorService pool = Executors.newFixedThreadPool(LANES);
  private final Semaphore ran = new Semaphore(0);
  private final Map<String, Scene> scenes = new HashMap<>();

  public static void main(String[] args) {
    var driver = new Width();
    try {
      driver.addCycles();
      driver.addCalls();
      driver.addContents();
      driver.worker.start();
      System.out.println(String.join(" ", driver.scenes.keySet()));
      for (var input = new Scanner(System.in, "UTF-8"); input.hasNext(); ) System.out.println(driver.scenes.get(input.next()).play(input.nextInt()));
    } catch (Exception e) {
      System.err.println(e);
    }
    System.exit(0);
  }

  private static JobType<Order, Integer> type(String name) {
    return JobType.of("java-" + name, Order.class, Integer.class);
  }

  /** Makes the calls in {@code lanes} threads, and returns the sum of their results. */
  private int each(int count, int lanes, IntUnaryOperator call) throws Exception {
    var next = new AtomicInteger();
    Callable<Integer> lane = () -> IntStream.generate(next::getAndIncrement).takeWhile(i -> i < count).map(call).sum();
    int sum = 0;
    for (Future<Integer> done : pool.invokeAll(Collections.nCopies(Math.min(count, lanes), lane))) sum += done.get();
    return sum;
  }

  private void cycles(String name, IntFunction<JobOptions> options, Handler.WithoutResult<Order> work) {
    var type = type(name);
    worker.handle(type, (order, job) -> {
      work.handle(order, job);
      ran.release();
      return 1;
    });
    scenes.put(name, n -> {
      int created = each(n, LANES, i -> client.submit(type, ORDER, options.apply(i)).joined() ? 0 : 1);
      ran.acquire(created);
      return created;
    });
  }

  private void addCycles() {
    Handler.WithoutResult<Order> nothing = (order, job) -> {};
    var serial = new AtomicInteger();
    var metadata = NONE.metadata("a", "eu").metadata("b", "shop").metadata("c", "mail").metadata("d", "x").metadata("e", "y");
    cycles("plain", i -> NONE, nothing);
    cycles("key", i -> NONE.key("k" + i), nothing);
    cycles("unique", i -> NONE.uniqueKey("u" + serial.incrementAndGet()), nothing);
    cycles("delay", i -> NONE.delay(MS), nothing);
    cycles("metadata", i -> metadata, nothing);
    cycles("retry", i -> NONE.backoff(MS, MS), (order, job) -> {
      if (job.attempt() == 1) throw new IOException("no route");
    });
    cycles("progress", i -> NONE, (order, job) -> IntStream.range(0, 10).forEach(i -> job.progress(i, 10, "")));
    Map.of("run", LANES, "serial", 1).forEach((name, lanes) -> {
      var type = type(name);
      worker.handle(type, (order, job) -> 1);
      scenes.put(name, n -> each(n, lanes, i -> client.submit(type, ORDER).result(WAIT)));
    });
  }

  private void addCalls() {
    scenes.put("submit", n -> each(n, 1, i -> client.submit(type("submit"), ORDER).joined() ? 0 : 1));
    scenes.put("batch", n -> client.submitAll(Collections.nCopies(n, type("batch").job(ORDER))).size());
    scenes.put("cancel", n -> each(n, LANES, i -> {
      client.cancel(client.submit(type("cancel"), ORDER).id());
      return 1;
    }));
    scenes.put("get", n -> {
      String id = client.submit(type("get"), ORDER).id();
      return each(n, LANES, i -> client.get(id).getFunction().equals("java-get") ? 1 : 0);
    });
    scenes.put("schedules", n -> {
      ScheduleSet set = client.schedules("java");
      for (int i = 0; i < n; i++) set = set.cron("s" + i, (i % 60) + " 3 1 1 *", ZoneOffset.UTC, type("schedules").job(ORDER));
      set.apply();
      return client.schedules("java").allowEmpty().apply().getRemovedCount();
    });
  }

  private void addContents() {
    var payload = JobType.of("java-payload", byte[].class, Integer.class);
    var result = JobType.of("java-result", Integer.class, byte[].class);
    var records = JobType.of("java-json", new TypeReference<List<Order>>() {}, Integer.class);
    worker.handle(payload, (bytes, job) -> bytes.length).handle(result, (size, job) -> new byte[size]).handle(records, (orders, job) -> orders.size());
    scenes.put("payload", n -> client.submit(payload, new byte[n * UNIT_BYTES]).result(WAIT) / UNIT_BYTES);
    scenes.put("result", n -> client.submit(result, n * UNIT_BYTES).result(WAIT).length / UNIT_BYTES);
    scenes.put("json", n -> client.submit(records, IntStream.range(0, 250 * n).mapToObj(i -> new Order(i, ORDER.to())).toList()).result(WAIT) / 250);
  }
}
