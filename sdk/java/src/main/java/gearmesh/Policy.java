package gearmesh;

import static gearmesh.Nodes.LOG;

import gearmesh.v1.Assignment;
import gearmesh.v1.Attempts;
import gearmesh.v1.JobSpec;
import gearmesh.v1.Priority;
import gearmesh.v1.QueueDefaults;
import gearmesh.v1.RetryPolicy;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.IntStream;

/** The options of a type, for jobs that are submitted by name and so lack them. */
final class Policy {
  /** Names of the bits of {@code Assignment.unset_options}. */
  private static final List<String> STORED = List.of("attempts", "initial backoff", "max backoff", "multiplier", "jitter", "runTimeout", "retention");
  private static final String LACKS = "{}: job {} was submitted without these options of its type: {}. {}";

  /** The options that the cluster can store. */
  final QueueDefaults defaults;
  /** The bits of STORED that the type sets. */
  private final int bits;
  private final boolean hasPriority;
  private final boolean hasUniqueKey;
  private final AtomicBoolean hasWarnedOfStored = new AtomicBoolean();
  private final AtomicBoolean hasWarnedOfOwn = new AtomicBoolean();

  private Policy(JobSpec.Builder spec) {
    RetryPolicy retry = spec.getRetry();
    var stored = QueueDefaults.newBuilder();
    if (retry.getMaxAttempts() == Attempts.ATTEMPTS_AT_MOST_ONCE_VALUE) stored.setAtMostOnce(true);
    else if (retry.getMaxAttempts() != 0) stored.setMaxAttempts(retry.getMaxAttempts());
    if (Times.millis(retry.getInitialBackoff()) != 0) stored.setInitialBackoff(retry.getInitialBackoff());
    if (Times.millis(retry.getMaxBackoff()) != 0) stored.setMaxBackoff(retry.getMaxBackoff());
    if (retry.getMultiplier() != 0) stored.setMultiplier(retry.getMultiplier());
    if (retry.hasJitter()) stored.setJitter(retry.getJitter());
    if (Times.millis(spec.getRunTimeout()) != 0) stored.setRunTimeout(spec.getRunTimeout());
    if (spec.hasResultRetention()) stored.setRetention(spec.getResultRetention()).setFailedRetention(spec.getResultRetention());
    defaults = stored.build();
    boolean[] isSet = {stored.hasMaxAttempts(), stored.hasInitialBackoff(), stored.hasMaxBackoff(), stored.hasMultiplier(),
        stored.hasJitter(), stored.hasRunTimeout(), stored.hasRetention()};
    bits = IntStream.range(0, isSet.length).map(bit -> isSet[bit] ? 1 << bit : 0).sum();
    hasPriority = spec.getPriority() == Priority.PRIORITY_HIGH || spec.getPriority() == Priority.PRIORITY_LOW;
    hasUniqueKey = !spec.getUniqueKey().isEmpty();
  }

  static Policy of(JobType<?, ?> type) {
    var spec = JobSpec.newBuilder().setFunction(type.name());
    type.options.change.accept(spec);
    return new Policy(spec);
  }

  /** Tolerates a function in {@link JobOptions#and} that needs something which only a submitter has. */
  static Policy ofHandled(JobType<?, ?> type) {
    var spec = JobSpec.newBuilder().setFunction(type.name());
    try {
      type.options.change.accept(spec);
    } catch (RuntimeException e) {
      LOG.warn("{}: an option has failed, so the worker does not know the later ones, such as atMostOnce: {}", type.name(), e.toString());
    }
    return new Policy(spec);
  }

  /** Throws if the job must not start again. Warns at most once of stored options, and once of those of each submission. */
  void check(Assignment job) {
    int unset = job.getUnsetOptions() & bits;
    if (unset != 0 && !hasWarnedOfStored.getAndSet(true)) {
      var names = IntStream.range(0, STORED.size()).filter(bit -> (unset >> bit & 1) != 0).mapToObj(STORED::get).toList();
      LOG.warn(LACKS, job.getFunction(), job.getJobId(), String.join(", ", names), "Store them for all submitters with gearmesh.declareDefaults(type)");
    }
    boolean lacksPriority = hasPriority && job.getPriority() == Priority.PRIORITY_NORMAL;
    boolean lacksUniqueKey = hasUniqueKey && job.getUniqueKey().isEmpty();
    if ((lacksPriority || lacksUniqueKey) && !hasWarnedOfOwn.getAndSet(true)) {
      var names = new ArrayList<String>();
      if (lacksPriority) names.add("priority");
      if (lacksUniqueKey) names.add("unique key");
      LOG.warn(LACKS, job.getFunction(), job.getJobId(), String.join(", ", names), "Pass them in each submission by name");
    }
    if (defaults.getAtMostOnce() && job.hasMayRepeat() && !job.getMayRepeat()) {
      throw JobFailure.permanent("INTERRUPTED", "the handler must not start twice, and an earlier attempt has begun: check its effects before a retry");
    }
  }
}
