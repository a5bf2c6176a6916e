package gearmesh;

import static org.junit.jupiter.api.Assertions.*;

import gearmesh.v1.CompleteJobRequest;
import gearmesh.v1.LeaseJobsRequest;
import java.io.IOException;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.springframework.context.ApplicationEventPublisher;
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

  private AnnotationConfigApplicationContext contextOf(Class<?> beans) {
    var context = new AnnotationConfigApplicationContext();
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
