package gearmesh;

import static org.junit.jupiter.api.Assertions.*;

import gearmesh.v1.CompleteJobRequest;
import gearmesh.v1.LeaseJobsRequest;
import gearmesh.v1.ReleaseJobRequest;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.*;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.springframework.context.*;
import org.springframework.context.annotation.*;
import org.springframework.context.event.EventListener;

class SpringTest {
  private static final JobType<String, Void> F = JobType.of("f", String.class, Void.class);

  private final ScriptedNode node = new ScriptedNode();

  SpringTest() throws IOException {}

  @AfterEach
  void close() {
    node.close();
  }

  static class Mails {
    final List<String> sent = new CopyOnWriteArrayList<>();

    @Bean Worker worker(Gearmesh gearmesh, ApplicationEventPublisher events) {
      return gearmesh.worker(1).consume(F, (text, job) -> events.publishEvent(text)).start();
    }

    @Bean @DependsOn("worker") Object migration() throws InterruptedException {
      Thread.sleep(1_500);
      return new Object();
    }

    @EventListener public void send(String text) {
      sent.add(text);
    }
  }

  static class Late {
    @Bean @Lazy Worker worker(Gearmesh gearmesh) {
      return gearmesh.worker(1).consume(F, (text, job) -> {}).start();
    }
  }

  static class Two {
    @Bean Worker worker(Gearmesh gearmesh) {
      gearmesh.worker(1).consume(F, (text, job) -> {}).start();
      return gearmesh.worker(1).consume(JobType.of("g", String.class, Void.class), (text, job) -> {}).start();
    }
  }

  static class Listener implements ApplicationListener<PayloadApplicationEvent<String>> {
    final List<String> events = new CopyOnWriteArrayList<>();

    @Override public void onApplicationEvent(PayloadApplicationEvent<String> event) {
      events.add(event.getPayload());
    }
  }

  /** The listener is declared after the worker, so Spring destroys it first. A handler ends only when its worker closes. */
  static class Shipping {
    final CompletableFuture<Worker> worker = new CompletableFuture<>();
    final CountDownLatch begun = new CountDownLatch(1);

    Worker start(Gearmesh gearmesh, ApplicationEventPublisher events) {
      worker.complete(gearmesh.worker(2).consume(F, (text, job) -> {
        begun.countDown();
        while (!worker.get().isClosing()) Thread.sleep(10);
        events.publishEvent(text);
      }).start());
      return worker.join();
    }
  }

  static class WorkerAsBean extends Shipping {
    @Bean Worker worker(Gearmesh gearmesh, ApplicationEventPublisher events) {
      return start(gearmesh, events);
    }

    @Bean @DependsOn("worker") Listener listener() {
      return new Listener();
    }
  }

  static class WorkerInBean extends Shipping {
    @Bean @DependsOn("listener") Object service(Gearmesh gearmesh, ApplicationEventPublisher events) {
      return List.of(start(gearmesh, events));
    }

    @Bean Listener listener(Gearmesh gearmesh) {
      return new Listener();
    }
  }

  static class Chain {
    @Bean Worker needed(Gearmesh gearmesh) {
      return new Plain().worker(gearmesh);
    }

    @Bean @DependsOn("needed") Worker needing(Gearmesh gearmesh) {
      return new Plain().worker(gearmesh);
    }
  }

  static class Plain {
    @Bean Worker worker(Gearmesh gearmesh) {
      return gearmesh.worker(1).consume(F, (text, job) -> {}).start();
    }
  }

  /** Returns a web server that finishes this request when it stops. */
  private static SmartLifecycle finishing(Callable<?> request) {
    return new SmartLifecycle() {
      @Override public void start() {}
      @Override public boolean isRunning() { return true; }
      @Override public int getPhase() { return DEFAULT_PHASE - 2_048; }
      @Override public void stop() { assertDoesNotThrow(request::call); }
    };
  }

  private AnnotationConfigApplicationContext contextOf(Class<?> beans) {
    return contextOf(beans, context -> {});
  }

  private AnnotationConfigApplicationContext contextOf(Class<?> beans, ApplicationContextInitializer<ConfigurableApplicationContext> start) {
    var context = new AnnotationConfigApplicationContext();
    start.initialize(context);
    context.registerBean(Gearmesh.class, () -> node.client(Gearmesh.builder(), null));
    context.register(beans);
    context.refresh();
    return context;
  }

  @Test
  void runsNoJobBeforeTheContextIsComplete() throws Exception {
    node.add("ada");
    try (var context = contextOf(Mails.class)) {
      node.await(CompleteJobRequest.class, 1);
      assertEquals(List.of("ada"), context.getBean(Mails.class).sent);
    }
  }

  @Test
  void finishesAJobBeforeItsListenerIsDestroyed() throws Exception {
    for (Class<?> beans : List.of(WorkerAsBean.class, WorkerInBean.class)) {
      var context = beans == WorkerAsBean.class ? contextOf(beans) : contextOf(beans, new SpringBootStart());
      Listener listener = context.getBean(Listener.class);
      node.add("ada");
      context.getBean(Shipping.class).begun.await();
      context.close();
      assertEquals(List.of("ada"), listener.events);
    }
  }

  @Test
  void beginsAJobDuringTheShutdownOnlyWhileACallerWaitsForAResult() throws Exception {
    var mayAnswer = new CompletableFuture<Void>();
    node.hook = request -> mayAnswer.join();
    node.add("early");
    var context = contextOf(Plain.class);
    Gearmesh client = context.getBean(Gearmesh.class);
    node.await(LeaseJobsRequest.class, 1);
    var completed = new CopyOnWriteArrayList<List<String>>();
    Runnable note = () -> completed.add(node.all(CompleteJobRequest.class).stream().map(CompleteJobRequest::getJobId).toList());
    context.getBeanFactory().registerSingleton("web", finishing(() -> {
      mayAnswer.complete(null);
      node.await(ReleaseJobRequest.class, 1);
      node.add("awaited");
      // Time in which the worker would lease the job.
      Thread.sleep(600);
      note.run();
      client.ticket(F, "awaited").result(Duration.ofMinutes(1));
      note.run();
      return null;
    }));
    context.close();
    assertEquals(List.of(List.of(), List.of("awaited")), completed);
  }

  @Test
  void keepsItsWorkerWhileAContextIsOnlyStoppedOrAChildCloses() throws Exception {
    try (var context = contextOf(Plain.class)) {
      context.stop();
      context.start();
      contextOf(Object.class, child -> child.setParent(context)).close();
      node.add("ada");
      assertEquals("ada", node.await(CompleteJobRequest.class, 1).getJobId());
    }
  }

  @Test
  void closesAWorkerBeforeTheOneOnWhichItDepends() {
    try (var context = contextOf(Chain.class)) {
      assertEquals(List.of(context.getBean("needing"), context.getBean("needed")), context.getBean(SpringShutdown.class).workers());
    }
  }

  @Test
  void startsALazyBean() throws Exception {
    node.add("ada");
    try (var context = contextOf(Late.class)) {
      context.getBean(Worker.class);
      assertEquals("ada", node.await(CompleteJobRequest.class, 1).getJobId());
    }
  }

  @Test
  void startsAWorkerThatItsMethodDoesNotReturn() throws Exception {
    try (var context = contextOf(Two.class)) {
      while (node.all(LeaseJobsRequest.class).stream().noneMatch(one -> one.getFunctionsList().contains("f"))) Thread.sleep(200);
      assertTrue(context.isRunning());
    }
  }
}
