package programs;

import gearmesh.*;
import gearmesh.v1.ApplySchedulesResponse;
import java.time.Duration;
import java.time.ZoneId;
import java.time.ZoneOffset;
import java.util.List;
import java.util.function.Supplier;

/** Applies the sets of some deployments. Prints the created, changed, removed and unchanged names of each, or the reason of its error. */
public final class Schedules {
  private static void print(Supplier<ApplySchedulesResponse> call) {
    try {
      ApplySchedulesResponse changes = call.get();
      System.out.println(List.of(changes.getCreatedList(), changes.getChangedList(), changes.getRemovedList(), changes.getUnchangedList()));
    } catch (GearmeshException e) {
      System.out.println(e.reason());
    }
  }

  public static void main(String[] args) throws Exception {
    try (Gearmesh client = Gearmesh.fromEnvironment()) {
      var type = JobType.of("scheduled", Integer.class, Void.class).with(new JobOptions().attempts(3));
      ScheduleSet first = client.schedules("set").cron("a", "@yearly", ZoneOffset.UTC, type.job(1))
          .cron("b", "@yearly", ZoneId.of("Asia/Tokyo"), type.job(2));
      ScheduleSet second = client.schedules("set").every("a", Duration.ofSeconds(1), type.job(7));
      List.<Supplier<ApplySchedulesResponse>>of(first::apply, first::apply, second::dryRun, second::apply, client.schedules("set")::apply,
          client.schedules("set").every("a", Duration.ofSeconds(1), type.with(new JobOptions().delay(Duration.ofDays(1))).job(1))::apply)
          .forEach(Schedules::print);
      var ran = new java.util.concurrent.CompletableFuture<String>();
      client.worker(1).consume(type, (input, job) -> ran.complete("input " + input + ", attempts " + job.assignment().getMaxAttempts())).start();
      System.out.println(ran.get());
      print(client.schedules("set").allowEmpty()::apply);
    }
  }
}
