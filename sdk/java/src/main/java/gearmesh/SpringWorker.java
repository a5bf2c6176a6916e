package gearmesh;

import static java.util.concurrent.TimeUnit.SECONDS;

import java.lang.reflect.Method;
import java.util.concurrent.CompletableFuture;
import org.springframework.beans.factory.support.SimpleInstantiationStrategy;
import org.springframework.context.ApplicationContext;
import org.springframework.context.ApplicationContextAware;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.event.ContextRefreshedEvent;

/**
 * A worker that is a bean of Spring. While Spring still creates beans, it drops events and has not migrated the database, so a job could
 * succeed without its effect. This worker therefore begins when its context is complete.
 */
final class SpringWorker extends Worker implements ApplicationContextAware {
  /** Time after which a worker begins that its method has not returned as a bean. */
  private static final long ADOPTION_SECONDS = 10;

  private volatile boolean isBean;

  private SpringWorker(Builder builder) {
    super(builder);
  }

  /** Returns true while this thread is in a method that returns a worker as a bean. */
  static boolean isInBeanMethod() {
    Method method = SimpleInstantiationStrategy.getCurrentlyInvokedFactoryMethod();
    return method != null && method.getReturnType() == Worker.class;
  }

  static Worker of(Builder builder) {
    var worker = new SpringWorker(builder);
    CompletableFuture.delayedExecutor(ADOPTION_SECONDS, SECONDS).execute(() -> {
      if (!worker.isBean) worker.begin();
    });
    return worker;
  }

  @Override
  public void setApplicationContext(ApplicationContext context) {
    isBean = true;
    if (context instanceof ConfigurableApplicationContext own) {
      SpringShutdown.addTo(own);
      own.addApplicationListener(event -> {
        if (event instanceof ContextRefreshedEvent refreshed && refreshed.getApplicationContext().equals(own)) begin();
      });
      // A lazy bean can be created after that event.
      if (!own.isRunning()) return;
    }
    begin();
  }
}
