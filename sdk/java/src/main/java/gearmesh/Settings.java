package gearmesh;

import io.grpc.ChannelCredentials;
import io.grpc.Grpc;
import io.grpc.HttpConnectProxiedSocketAddress;
import io.grpc.InsecureChannelCredentials;
import io.grpc.ManagedChannel;
import io.grpc.ProxyDetector;
import io.grpc.TlsChannelCredentials;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.net.InetSocketAddress;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Supplier;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/** Checked addresses and credentials, from the code or else from the environment. An empty variable is unset. */
final class Settings {
  private static final Pattern ADDRESS = Pattern.compile("(\\[[\\w:.%]+]|[\\w.-]+):(\\d{1,5})");
  private static final Pattern LOOPBACK = Pattern.compile("(localhost|127(\\.\\d+){3}|\\[::1]):\\d+");
  /** With a name of several nodes, a new connection then does not always lead to the same node. */
  private static final Map<String, ?> SHUFFLED =
      Map.of("loadBalancingConfig", List.of(Map.of("pick_first", Map.of("shuffleAddressList", true))));

  final List<String> endpoints;
  final String namespace;
  final @Nullable Supplier<String> token;
  private final Map<String, String> environment;
  /** True if the code has named the nodes. The credentials of the environment may then belong to another cluster. */
  private final boolean isExplicit;
  private final Supplier<ChannelCredentials> credentials;

  Settings(Map<String, String> environment, @Nullable List<String> endpoints, @Nullable String namespace,
      @Nullable ChannelCredentials tls, @Nullable Supplier<String> token) {
    this.environment = environment;
    this.isExplicit = endpoints != null;
    this.endpoints = endpoints != null ? checked("endpoints", endpoints)
        : checked("GEARMESH_ENDPOINT", Arrays.asList(variable("GEARMESH_ENDPOINT", "127.0.0.1:7730").split(",")));
    if (namespace != null && namespace.isBlank()) throw new IllegalArgumentException("namespace: expected a name that is not empty");
    this.namespace = namespace != null ? namespace : variable("GEARMESH_NAMESPACE", "default");
    this.credentials = tls != null ? () -> tls : tlsOfEnvironment();
    // Nodes prefer a token to a certificate, so a token from the environment would override a certificate from the code.
    boolean hasCertificate = tls instanceof TlsChannelCredentials given && (given.getPrivateKey() != null || given.getKeyManagers() != null);
    this.token = token != null ? () -> firstToken("token", token.get()) : hasCertificate ? null : tokenOfEnvironment();
    boolean isExposed = this.token != null && credentials.get() instanceof InsecureChannelCredentials;
    for (String endpoint : this.endpoints) {
      if (isExposed && !LOOPBACK.matcher(endpoint).matches()) {
        throw new IllegalArgumentException("a token is not sent to " + endpoint + " without TLS: set GEARMESH_TLS_CA to a file or to \"system\"");
      }
    }
  }

  /** Returns a channel with the present content of the certificate files. It connects at its first call. */
  ManagedChannel open(String endpoint) {
    return open(endpoint, credentials.get());
  }

  private ManagedChannel open(String endpoint, ChannelCredentials with) {
    Providers.complete();
    return Grpc.newChannelBuilder("dns:///" + endpoint.replace("[", "%5B").replace("]", "%5D"), with)
        .proxyDetector(proxyFor(endpoint)).defaultServiceConfig(SHUFFLED).disableServiceConfigLookUp().disableRetry()
        .keepAliveTime(10, TimeUnit.SECONDS).keepAliveTimeout(5, TimeUnit.SECONDS).userAgent("gearmesh-java").build();
  }

  private String variable(String name, String fallback) {
    String value = isExplicit && name.startsWith("GEARMESH_") && !name.equals("GEARMESH_NAMESPACE") ? "" : environment.getOrDefault(name, "");
    return value.isBlank() ? fallback : value;
  }

  private static List<String> checked(String source, List<String> given) {
    List<String> all = given.stream().map(one -> one.strip().replaceFirst("^(dns:(//[^/]*/)?|ipv[46]:)(?=.+:)", ""))
        .filter(one -> !one.isEmpty()).toList();
    if (all.isEmpty()) throw new IllegalArgumentException(source + ": at least one host:port is needed");
    for (String endpoint : all) {
      var parts = ADDRESS.matcher(endpoint);
      int port = parts.matches() ? Integer.parseInt(parts.group(2)) : 0;
      if (port < 1 || port > 65_535) {
        throw new IllegalArgumentException(source + ": \"" + endpoint + "\" is not host:port, such as node1:7730 or [::1]:7730");
      }
    }
    return all;
  }

  private ProxyDetector proxyFor(String endpoint) {
    String url = variable("grpc_proxy", "");
    String host = "." + endpoint.substring(0, endpoint.lastIndexOf(':'));
    boolean isExempt = Arrays.stream(variable("no_grpc_proxy", variable("no_proxy", "")).split(",")).map(String::strip)
        .anyMatch(name -> name.equals("*") || host.endsWith(name.startsWith(".") ? name : "." + name));
    if (url.isEmpty() || isExempt || LOOPBACK.matcher(endpoint).matches()) return target -> null;
    if (!url.matches("http://([^@/]+@)?[\\w.-]+(:\\d+)?/?")) throw new IllegalArgumentException("grpc_proxy: expected http://HOST:PORT");
    URI proxy = URI.create(url);
    String[] user = proxy.getUserInfo() == null ? new String[2] : Arrays.copyOf(proxy.getUserInfo().split(":", 2), 2);
    return target -> HttpConnectProxiedSocketAddress.newBuilder().setTargetAddress((InetSocketAddress) target)
        .setProxyAddress(new InetSocketAddress(proxy.getHost(), proxy.getPort() < 0 ? 80 : proxy.getPort()))
        .setUsername(user[0]).setPassword(user[1]).build();
  }

  private Supplier<ChannelCredentials> tlsOfEnvironment() {
    String ca = variable("GEARMESH_TLS_CA", "");
    String cert = variable("GEARMESH_CLIENT_CERT", "");
    String key = variable("GEARMESH_CLIENT_KEY", "");
    if (cert.isEmpty() != key.isEmpty()) throw new IllegalArgumentException("GEARMESH_CLIENT_CERT, GEARMESH_CLIENT_KEY: set both or neither");
    if (ca.isEmpty() && cert.isEmpty()) return InsecureChannelCredentials::create;
    return rereading(List.of(ca, cert, key), () -> {
      var tls = TlsChannelCredentials.newBuilder();
      try {
        if (!ca.isEmpty() && !ca.equals("system")) tls.trustManager(pem("GEARMESH_TLS_CA", "CERTIFICATE"));
        if (!cert.isEmpty()) tls.keyManager(pem("GEARMESH_CLIENT_CERT", "CERTIFICATE"), pem("GEARMESH_CLIENT_KEY", "PRIVATE KEY"));
        // Only a channel parses the files.
        open(endpoints.get(0), tls.build()).shutdown();
      } catch (IOException | RuntimeException e) {
        throw new IllegalArgumentException("GEARMESH_TLS_CA, GEARMESH_CLIENT_CERT or GEARMESH_CLIENT_KEY is invalid: " + e.getMessage(), e);
      }
      return tls.build();
    });
  }

  private InputStream pem(String name, String label) {
    String text = read(name);
    if (!text.contains("-----END " + label + "-----")) throw new IllegalArgumentException(name + ": expected PEM with \"BEGIN " + label + "\"");
    return new ByteArrayInputStream(text.getBytes(StandardCharsets.UTF_8));
  }

  private @Nullable Supplier<String> tokenOfEnvironment() {
    if (!variable("GEARMESH_TOKEN", "").isEmpty()) {
      String fixed = firstToken("GEARMESH_TOKEN", variable("GEARMESH_TOKEN", ""));
      return () -> fixed;
    }
    String file = variable("GEARMESH_TOKEN_FILE", "");
    return file.isEmpty() ? null : rereading(List.of(file), () -> firstToken("GEARMESH_TOKEN_FILE", read("GEARMESH_TOKEN_FILE")));
  }

  /** Returns the first line that is neither empty nor a comment. */
  private static String firstToken(String source, String text) {
    return text.lines().map(String::strip).filter(line -> !line.isEmpty() && !line.startsWith("#")).findFirst()
        .filter(line -> line.chars().allMatch(c -> c >= '!' && c <= '~'))
        .orElseThrow(() -> new IllegalArgumentException(source + ": expected a token, a line of ASCII characters without spaces"));
  }

  /** Reads the file that a variable names. The error omits the value, which may be the secret itself. */
  private String read(String name) {
    try {
      return Files.readString(Path.of(variable(name, ""))).replace("\ufeff", "");
    } catch (IOException e) {
      throw new IllegalArgumentException(name + ": expected the path of a readable file in UTF-8 (" + e.getClass().getSimpleName() + ")");
    }
  }

  /** Reads a value now and at each use. While a renewal has written only a part of the files, the last valid value stays in use. */
  private static <T> Supplier<T> rereading(List<String> files, Supplier<T> read) {
    T first = read.get();
    // A pipe can be read only once.
    if (files.stream().map(name -> Path.of(name).toFile()).anyMatch(file -> file.exists() && !file.isFile() && !file.isDirectory())) return () -> first;
    var latest = new AtomicReference<>(first);
    return () -> {
      try {
        latest.set(read.get());
      } catch (IllegalArgumentException e) {
        Nodes.LOG.debug("the previous credential stays in use", e);
      }
      return Objects.requireNonNull(latest.get());
    };
  }
}
