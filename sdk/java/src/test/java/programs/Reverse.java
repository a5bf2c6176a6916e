package programs;

import gearmesh.Gearmesh;
import gearmesh.JobType;
import java.io.BufferedReader;
import java.io.File;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.stream.Stream;

/**
 * The program of the examples with stubs, written with the library, for their matrix of faults. The payloads "deep", "odd" and
 * "/FILE" misbehave as test/compat/stub-examples.test.ts describes.
 */
public final class Reverse {
  private static final JobType<String, String> REVERSE = JobType.of("reverse", String.class, String.class);

  public static void main(String[] args) {
    Gearmesh gearmesh = Gearmesh.builder().timeout(Duration.ofMinutes(5)).build();
    if (args[0].equals("work")) {
      Runtime.getRuntime().addShutdownHook(new Thread(gearmesh::close));
      gearmesh.worker(1).handle(REVERSE, (text, job) -> handle(text)).closeTimeout(Duration.ofSeconds(5)).start();
    } else {
      var texts = args.length > 1 ? Stream.of(args[1]) : new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8)).lines();
      texts.forEach(text -> System.out.println(gearmesh.submit(REVERSE, text).result(Duration.ofMinutes(10))));
    }
  }

  private static String handle(String text) throws Exception {
    if (text.equals("deep")) return handle(text);
    if (text.equals("odd")) {
      Thread.currentThread().interrupt();
      throw new Error("M\ud800".repeat(3_000_000)) {};
    }
    String path = text.split(" ")[0];
    if (text.startsWith("/")) new File(path + ".begun").createNewFile();
    while (text.startsWith("/") && !new File(path).exists()) Thread.sleep(50);
    return new StringBuilder(text).reverse().toString();
  }
}
