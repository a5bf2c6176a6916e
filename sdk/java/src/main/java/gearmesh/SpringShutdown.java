package gearmesh;

import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.stream.Stream;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.context.ApplicationListener;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.SmartLifecycle;
import org.springframework.context.event.ContextClosedEvent;
import org.springframework.core.Ordered;

/**
 * Ends the workers of a context while all its beans still exist. Spring drops the events for a destroyed listener, so a job could
 * otherwise succeed without its effect. The workers drain from the beginning of the shutdown, and close after the web server, whose last
 * requests may wait for results.
 */
final class SpringShutdown implements ApplicationListener<ContextClosedEvent>, Ordered, SmartLifecycle {
  private static final String NAME = SpringShutdown.class.getName();

  private final ConfigurableApplicationContext context;
  private volatile boolean isClosing;

  private SpringShutdown(ConfigurableApplicationContext context) {
    this.context = context;
  }

  /** Does nothing if the context already has this bean. */
  static void addTo(ConfigurableApplicationContext context) {
    if (context.getBeanFactory().containsSingleton(NAME)) return;
    var shutdown = new SpringShutdown(context);
    context.getBeanFactory().registerSingleton(NAME, shutdown);
    context.addApplicationListener(shutdown);
  }

  @Override
  public void onApplicationEvent(ContextClosedEvent event) {
    if (!event.getApplicationContext().equals(context)) return;
    isClosing = true;
    workers().forEach(Worker::drain);
  }

  @Override
  public int getOrder() {
    return HIGHEST_PRECEDENCE;
  }

  /** Higher phases stop earlier. The web servers of Spring Boot have phases down to 2,048 below the default, and its executors lower ones. */
  @Override
  public int getPhase() {
    return DEFAULT_PHASE - 4_096;
  }

  /** Spring also stops its running components to pause a context, but a closed worker cannot start again. */
  @Override
  public boolean isRunning() {
    return isClosing;
  }

  @Override
  public void start() {}

  @Override
  public void stop() {
    workers().forEach(Worker::close);
    isClosing = false;
  }

  /** Returns the workers that the destruction of the beans would close: beans, and those of a client that is a bean. */
  List<Worker> workers() {
    return Stream.concat(owned(Worker.class), owned(Gearmesh.class).flatMap(client -> client.workers().stream())).distinct().toList();
  }

  /** The youngest bean is first, as in the destruction, because its jobs may wait for a worker on which it depends. */
  private <T> Stream<T> owned(Class<T> type) {
    ConfigurableListableBeanFactory beans = context.getBeanFactory();
    List<String> byAge = List.of(beans.getSingletonNames());
    return Arrays.stream(beans.getBeanNamesForType(type, false, false)).sorted(Comparator.<String>comparingInt(byAge::indexOf).reversed())
        .filter(name -> beans.containsBeanDefinition(name) && !"".equals(beans.getBeanDefinition(name).getDestroyMethodName()))
        .map(beans::getSingleton).filter(type::isInstance).map(type::cast);
  }
}
