package gearmesh;

import com.google.errorprone.annotations.CheckReturnValue;
import gearmesh.v1.ApplySchedulesRequest;
import gearmesh.v1.ApplySchedulesResponse;
import gearmesh.v1.DeclaredSchedule;
import gearmesh.v1.ScheduleServiceGrpc;
import gearmesh.v1.Timing;
import java.time.Duration;
import java.time.ZoneId;
import java.time.ZoneOffset;
import java.util.function.Consumer;

/**
 * All schedules of an application, from {@link Gearmesh#schedules}. Nothing changes until {@link #apply}. The job of a schedule cannot have
 * an id, a start time, a group, conditions, or another unique rule than {@link JobOptions#uniqueKey}. Used by one thread.
 */
public final class ScheduleSet {
  private final Gearmesh client;
  private final ApplySchedulesRequest.Builder request;

  ScheduleSet(Gearmesh client, String name) {
    this.client = client;
    this.request = ApplySchedulesRequest.newBuilder().setNamespace(client.namespace()).setSet(name);
  }

  /** Adds a schedule with a cron expression, such as "30 2 * * mon-fri". The zone is UTC or a region, such as Europe/Berlin. */
  @CheckReturnValue
  public ScheduleSet cron(String name, String expression, ZoneId zone, Submission<?> job) {
    return add(name, Timing.newBuilder().setCron(expression).setTimeZone(zone.equals(ZoneOffset.UTC) ? "UTC" : zone.getId()), job);
  }

  /** Adds a schedule with a fixed interval of at least 1 s. */
  @CheckReturnValue
  public ScheduleSet every(String name, Duration interval, Submission<?> job) {
    return add(name, Timing.newBuilder().setEvery(Times.proto(Times.limit("interval", interval))), job);
  }

  /** Sets any other field of the schedule that was added last, such as its pause or the overlap policy of its timing. */
  @CheckReturnValue
  public ScheduleSet and(Consumer<DeclaredSchedule.Builder> change) {
    if (request.getSchedulesCount() == 0) throw new IllegalStateException("the set has no schedule: call cron or every before and");
    change.accept(request.getSchedulesBuilder(request.getSchedulesCount() - 1));
    return this;
  }

  /** Allows a set without schedules, whose application deletes all of them. */
  @CheckReturnValue
  public ScheduleSet allowEmpty() {
    request.setAllowEmpty(true);
    return this;
  }

  /** Creates, changes and deletes schedules, all or none, so that the cluster has exactly those of this set. Returns the changes. */
  public ApplySchedulesResponse apply() {
    try {
      return send(request.clone().setRequestId(new Ids().next()).build());
    } catch (GearmeshException e) {
      if (!e.is("ID_TOO_OLD") && !e.is("ID_IN_FUTURE")) throw e;
      // The local clock is wrong, so the node chooses the id. A repetition still leaves the same set.
      return send(request.build());
    }
  }

  /** Returns the changes that {@link #apply} would make, after the same checks. */
  public ApplySchedulesResponse dryRun() {
    return send(request.clone().setDryRun(true).build());
  }

  private ScheduleSet add(String name, Timing.Builder timing, Submission<?> job) {
    request.addSchedulesBuilder().setName(name).setTiming(timing).setJob(new Submitter.Item(client.json, job).spec);
    return this;
  }

  private ApplySchedulesResponse send(ApplySchedulesRequest message) {
    return client.call().run(channel -> ScheduleServiceGrpc.newBlockingStub(channel).applySchedules(message));
  }
}
