package gearmesh;

import io.grpc.LoadBalancerProvider;
import io.grpc.LoadBalancerRegistry;
import io.grpc.NameResolverProvider;
import io.grpc.NameResolverRegistry;

/**
 * The parts of gRPC that it finds through files in META-INF/services. Several of its jars have files of the same names, so a fat jar that
 * does not merge them can lack the resolver for DNS and the default balancer. No channel to a host works without them.
 */
final class Providers {
  private Providers() {}

  /** Registers only what is missing. */
  static void complete() {
    NameResolverRegistry resolvers = NameResolverRegistry.getDefaultRegistry();
    LoadBalancerRegistry balancers = LoadBalancerRegistry.getDefaultRegistry();
    if (resolvers.getProviderForScheme("dns") == null) resolvers.register(create("io.grpc.internal.DnsNameResolverProvider", NameResolverProvider.class));
    if (balancers.getProvider("pick_first") == null) balancers.register(create("io.grpc.internal.PickFirstLoadBalancerProvider", LoadBalancerProvider.class));
  }

  private static <T> T create(String name, Class<T> type) {
    try {
      return Class.forName(name).asSubclass(type).getConstructor().newInstance();
    } catch (ReflectiveOperationException e) {
      throw new IllegalStateException("gRPC lacks " + name + ": keep that class in the jar, and merge the files in META-INF/services", e);
    }
  }
}
