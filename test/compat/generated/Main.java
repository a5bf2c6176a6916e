import java.io.File;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import org.openapitools.client.ApiClient;
import org.openapitools.client.ApiException;
import org.openapitools.client.ApiResponse;
import org.openapitools.client.api.DefaultApi;
import org.openapitools.client.model.Job;
import org.openapitools.client.model.NewOutcome;
import org.openapitools.client.model.ReportedOutcomes;
import org.openapitools.client.model.Submitted;

/** The calls of generated-clients.test.ts with the client for Java. */
public class Main {
  private static DefaultApi api;

  public static void main(String[] args) throws Throwable {
    api = new DefaultApi(new ApiClient().setBasePath("http://" + args[0]).setTempFolderPath("."));
    String json = "application/json";

    File payload = fileOf("{\"to\":\"ada\"}".getBytes());
    File result = call("runJob", Map.of("functionName", "echo", "body", payload, "contentType", json, "key", "java"));
    System.out.println("json " + Files.readString(result.toPath()));
    byte[] bytes = new byte[256];
    for (int i = 0; i < bytes.length; i++) bytes[i] = (byte) i;
    result = call("runJob", Map.of("functionName", "echo", "body", fileOf(bytes)));
    System.out.println("binary " + HexFormat.of().formatHex(Files.readAllBytes(result.toPath())));

    try {
      Map<String, String> meta = Map.of("meta.order", "1 & 7", "meta.shop", "a=b, c");
      System.out.println("result " + call("runJob", Map.of("functionName", "java", "wait", "10ms", "meta", meta)));
    } catch (ApiException e) {
      System.out.println("unfinished " + e.getCode() + " " + e.getResponseHeaders().get("gearmesh-job").get(0));
    }

    ApiResponse<File> leased = call("leaseJobWithHttpInfo", Map.of("function", List.of("other", "java")));
    String id = leased.getHeaders().get("gearmesh-job").get(0);
    long lease = Long.parseLong(leased.getHeaders().get("gearmesh-lease").get(0));
    call("completeJob", Map.of("jobId", id, "lease", lease, "body", fileOf("[1]".getBytes()), "contentType", json));
    Job job = call("getJob", Map.of("jobId", id));
    System.out.println("leased " + id + " " + job.getState() + " " + job.getResultContentType());
    System.out.println("meta " + job.getMetadata().get("order") + "|" + job.getMetadata().get("shop"));

    Map<String, Object> next = Map.of("functionName", "java", "body", fileOf("next".getBytes()));
    Submitted first = call("submitJob", next);
    call("submitJob", next);
    leased = call("leaseJobWithHttpInfo", Map.of("function", List.of("java")));
    lease = Long.parseLong(leased.getHeaders().get("gearmesh-lease").get(0));
    NewOutcome done = new NewOutcome().id(first.getId()).lease(lease).kind(NewOutcome.KindEnum.DONE).result("ok");
    ReportedOutcomes reported = call("reportOutcomes", Map.of("next", List.of("java"), "newOutcome", List.of(done)));
    System.out.println(
        "reported " + reported.getOutcomes().get(0).getAccepted() + " " + reported.getJobs().get(0).getPayload());
  }

  /** Calls a method with named arguments, because it has a positional one for each option. */
  @SuppressWarnings("unchecked")
  private static <T> T call(String name, Map<String, Object> named) throws Throwable {
    Method method =
        Arrays.stream(DefaultApi.class.getMethods()).filter(one -> one.getName().equals(name)).findAny().get();
    try {
      return (T) method.invoke(api, Arrays.stream(method.getParameters()).map(one -> named.get(one.getName())).toArray());
    } catch (InvocationTargetException e) {
      throw e.getCause();
    }
  }

  private static File fileOf(byte[] bytes) throws Exception {
    return Files.write(Files.createTempFile(Path.of("."), "body", ""), bytes).toFile();
  }
}
