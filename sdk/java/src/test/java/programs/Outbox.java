package programs;

import com.google.protobuf.ByteString;
import com.google.protobuf.Timestamp;
import gearmesh.*;
import gearmesh.v1.*;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.SQLException;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import org.springframework.aop.framework.ProxyFactory;
import org.springframework.jdbc.datasource.DataSourceTransactionManager;
import org.springframework.jdbc.datasource.DataSourceUtils;
import org.springframework.jdbc.datasource.DriverManagerDataSource;
import org.springframework.transaction.TransactionManager;
import org.springframework.transaction.annotation.AnnotationTransactionAttributeSource;
import org.springframework.transaction.annotation.Propagation;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.transaction.interceptor.TransactionInterceptor;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;

/**
 * Submits the same jobs to the function "direct", and in transactions to "committed" and "undone". For each invalid job, it prints the
 * reasons of the node and of the outbox. The argument is the URL for JDBC.
 */
public final class Outbox {
  private static final JobOptions NONE = new JobOptions();
  private static final Instant LATER = Instant.parse("2100-01-31T12:00:00.123Z");
  private static final Duration DAY = Duration.ofDays(1);

  private static JobOptions with(Consumer<JobSpec.Builder> change) {
    return NONE.and(change);
  }

  private static com.google.protobuf.Duration seconds(long count) {
    return com.google.protobuf.Duration.newBuilder().setSeconds(count).build();
  }

  private static List<Submission<Void>> valid(String function, String earlier) {
    var text = JobType.of(function, String.class, Void.class);
    return List.of(
        JobType.of(function, Void.class, Void.class).job(null),
        JobType.of(function, byte[].class, Void.class).job(new byte[] {0, -1}),
        JobType.of(function, Map.class, Void.class).job(Map.of("text", "Zoë \0 \uD83D\uDE00 ?'")),
        text.with(with(spec -> spec.setPayload(ByteString.copyFromUtf8("{no JSON")))).job(""),
        text.with(with(spec -> spec.setContentType("text/plain"))).job("a"),
        text.with(NONE.priority(Priority.PRIORITY_HIGH).at(LATER).key("acme").uniqueKey("u").attempts(3).runTimeout(DAY).metadata("a", "ü")
            .traceparent("00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01")).job("b"),
        text.with(NONE.atMostOnce().idempotencyKey("i").priority(Priority.PRIORITY_LOW)).job("c"),
        text.with(NONE.debounce("d", DAY, DAY.multipliedBy(2))).job("replaced"),
        text.with(NONE.debounce("d", DAY, DAY.multipliedBy(2))).job("d"),
        text.with(NONE.backoff(Duration.ofHours(2), DAY).and(spec -> spec.getRetryBuilder().setMultiplier(1.5).setJitter(0))).job("e"),
        text.with(with(spec -> spec.setResultRetention(seconds(600)).setStartDeadline(Timestamp.newBuilder().setSeconds(LATER.getEpochSecond()))
            .setGroupId("all"))).job("f"),
        text.with(with(spec -> spec.addAfter(After.newBuilder().setJobId(earlier).setOn(On.ON_ENDED)).addAfterBuilder().setGroupId("all"))).job("g"));
  }

  private static List<JobOptions> invalid(String earlier) {
    After each = After.newBuilder().setJobId(earlier).setOn(On.ON_EACH).build();
    JobOptions unique = NONE.uniqueKey("u");
    return List.of(NONE.id("no ULID"), NONE.key("k".repeat(256)), NONE.key("\n"), NONE.uniqueKey("ü".repeat(513)), NONE.traceparent("00"),
        NONE.metadata("", "a"), NONE.metadata("a", "b".repeat(8_192)), NONE.metadata("gearmesh-cost", "x"), NONE.runTimeout(Duration.ofDays(366)),
        NONE.backoff(DAY, Duration.ofSeconds(1)), NONE.debounce("d", DAY, Duration.ofSeconds(1)), NONE.at(Instant.parse("+10000-01-01T00:00:00Z")),
        NONE.at(LATER).and(spec -> spec.setDelay(seconds(1))), with(spec -> spec.setDelay(seconds(-1))), with(spec -> spec.setPriorityValue(9)),
        with(spec -> spec.setFunction("")), with(spec -> spec.setContentType("\t")), with(spec -> spec.getRetryBuilder().setMaxAttempts(10_001)),
        with(spec -> spec.getRetryBuilder().setMultiplier(0.5)), with(spec -> spec.getRetryBuilder().setJitter(2)),
        with(spec -> spec.getUniqueBuilder().setReplace(true)), unique.and(spec -> spec.getUniqueBuilder().setFromEnd(true)),
        unique.and(spec -> spec.getUniqueBuilder().setMaxDelay(seconds(1))),
        unique.and(spec -> spec.getUniqueBuilder().setReplace(true).setWindow(seconds(1))),
        NONE.debounce("d", DAY, DAY).and(spec -> spec.addAfterBuilder().setJobId(earlier)), with(spec -> spec.addAfterBuilder().setJobId("x")),
        with(spec -> spec.addAfterBuilder().setJobId(earlier).setGroupId("all")), with(spec -> spec.addAfter(each)),
        with(spec -> spec.setGroupId("all").addAfter(each).addAfter(each)));
  }

  private static String reasonOf(Runnable call) {
    try {
      call.run();
      return "accepted";
    } catch (GearmeshException e) {
      return e.reason();
    } catch (IllegalArgumentException e) {
      return e.getMessage().split(":")[0];
    }
  }

  /** A service as Spring proxies it. */
  public static class Service {
    @Transactional public void join(Runnable work) { work.run(); }
    @Transactional(propagation = Propagation.REQUIRES_NEW) public void begin(Runnable work) { work.run(); }
    @Transactional(propagation = Propagation.SUPPORTS) public void support(Runnable work) { work.run(); }
  }

  /** Prints the answer at each place of a transaction whose connections have no auto-commit. Accepted jobs have the function "spring". */
  private static void inSpring(Gearmesh client, String url) {
    var pool = new DriverManagerDataSource(url) {
      @Override
      public Connection getConnection() throws SQLException {
        Connection connection = super.getConnection();
        connection.setAutoCommit(false);
        return connection;
      }
    };
    var proxies = new ProxyFactory(new Service());
    proxies.addAdvice(new TransactionInterceptor((TransactionManager) new DataSourceTransactionManager(pool), new AnnotationTransactionAttributeSource()));
    var service = (Service) proxies.getProxy();
    Runnable insert = () -> System.out.print(" " + reasonOf(() -> client.submitInTransaction(
        DataSourceUtils.getConnection(pool), JobType.of("spring", Void.class, Void.class).job(null))));
    Consumer<String> tryAll = place -> {
      System.out.print(place);
      insert.run();
      service.join(() -> service.join(insert));
      new Service().begin(insert);
      service.begin(() -> service.join(insert));
      System.out.println();
    };
    service.join(() -> TransactionSynchronizationManager.registerSynchronization(new TransactionSynchronization() {
      @Override public void beforeCommit(boolean isReadOnly) { tryAll.accept("beforeCommit"); }
      @Override public void afterCommit() { tryAll.accept("afterCommit"); }
      @Override public void afterCompletion(int end) { tryAll.accept("afterCompletion"); }
    }));
    service.support(() -> tryAll.accept("no transaction"));
  }

  public static void main(String[] args) throws Exception {
    try (Gearmesh client = Gearmesh.builder().outboxTable("public.jobs").build(); Connection connection = DriverManager.getConnection(args[0])) {
      var type = JobType.of("undone", byte[].class, Void.class);
      Consumer<Submission<?>> insert = job -> client.submitInTransaction(connection, job);
      System.out.println("auto-commit " + reasonOf(() -> insert.accept(type.job(new byte[0]))));
      connection.setAutoCommit(false);
      inSpring(client, args[0]);
      String earlier = client.submit(JobType.of("earlier", String.class, Void.class), "").id();
      valid("direct", earlier).forEach(job -> client.submitAll(List.of(job)));
      valid("undone", earlier).forEach(insert);
      connection.rollback();
      System.out.println("no table " + reasonOf(() -> {
        try (Gearmesh other = Gearmesh.fromEnvironment()) {
          other.submitInTransaction(connection, type.job(new byte[0]));
        }
      }));
      connection.rollback();
      // These rejections must leave the transaction usable.
      System.out.println("large " + reasonOf(() -> insert.accept(type.job(new byte[16 << 20]))));
      System.out.println("NUL " + reasonOf(() -> insert.accept(type.with(NONE.metadata("a", "\0")).job(new byte[0]))));
      for (JobOptions options : invalid(earlier)) {
        Submission<Void> job = type.with(options).job(new byte[0]);
        System.out.println(reasonOf(() -> client.submitAll(List.of(job))) + " " + reasonOf(() -> insert.accept(job)));
      }
      valid("committed", earlier).forEach(insert);
      connection.commit();
    }
  }
}
