package gearmesh;

import org.springframework.beans.factory.support.AbstractBeanDefinition;
import org.springframework.context.ApplicationContextInitializer;
import org.springframework.context.ConfigurableApplicationContext;

/**
 * Exempts workers from the lazy initialization of Spring Boot, which finds this class in META-INF/spring.factories. No bean needs a
 * worker, so a lazy one would never start. A worker that is itself marked as lazy stays so.
 */
final class SpringBootStart implements ApplicationContextInitializer<ConfigurableApplicationContext> {
  @Override
  public void initialize(ConfigurableApplicationContext context) {
    context.addBeanFactoryPostProcessor(beans -> {
      SpringShutdown.addTo(context);
      for (String name : beans.getBeanNamesForType(Worker.class, false, false)) {
        if (beans.containsBeanDefinition(name) && beans.getBeanDefinition(name) instanceof AbstractBeanDefinition bean && bean.getLazyInit() == null) {
          bean.setLazyInit(false);
        }
      }
    });
  }
}
