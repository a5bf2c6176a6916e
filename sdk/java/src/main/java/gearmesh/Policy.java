package gearmesh;

import static gearmesh.Nodes.LOG;

import gearmesh.v1.Assignment;
import gearmesh.v1.Attempts;
import gearmesh.v1.JobSpec;
import gearmesh.v1.Priority;
import gearmesh.v1.WorkerPolicy;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.IntStream;

/** The options of a type, for jobs that are submitted by name and so lack them. */
final class Policy {
  /** Names of the bits of {@code Assignment.unset_options}. */
  private static final List<String> STORED = List.of("attempts", "initial backoff", "max backoff", "multiplier", "jitter", "runTimeout", "retention");
  private static final String LACKS = "{}: job {} was submitted without these options of its type: {}. {}";

  final boolean isAtMostOnce;
  /** The options with which a node fills the gaps of a job. */
  final WorkerPolicy options;
  /** The bits of STORED that the type sets. */
  private final int bits;
  private final boolean hasPriority;
  private final boolean hasUniqueKey;
  private final AtomicBoolean hasWarnedOfStored = new AtomicBoolean();
  private final AtomicBoolean hasWarnedOfOwn = new AtomicBoolean();

  Policy(JobType<?, ?> type) {
    var spec = JobSpec.newBuilder().setFunction(type.name());
    for (var change : type.options.changes) {
      try {
        change.accept(spec);
      } catch (RuntimeException e) {
        LOG.debug("{}: a function in JobOptions.and needs something that only a submitter has", type.name(), e);
      }
    }
    var retry = spec.getRetryBuilder().clearFallbacks().clearRepeatable();
    isAtMostOnce = retry.getMaxAttempts() == Attempts.ATTEMPTS_AT_MOST_ONCE_VALUE;
    if (isAtMostOnce) retry.clearMaxAttempts();
    var policy = WorkerPolicy.newBuilder().setFunction(type.name()).setRetry(retry).setOnFailure(type.onFailure);
    if (Times.millis(spec.getRunTimeout()) != 0) policy.setRunTimeout(spec.getRunTimeout());
    if (spec.hasResultRetention()) policy.setResultRetention(spec.getResultRetention());
    options = policy.build();
    boolean[] isSet = {retry.getMaxAttempts() != 0, retry.hasInitialBackoff(), retry.hasMaxBackoff(), retry.getMultiplier() != 0,
        retry.hasJitter(), policy.hasRunTimeout(), policy.hasResultRetention()};
    bits = IntStream.range(0, isSet.length).map(bit -> isSet[bit] ? 1 << bit : 0).sum();
    hasPriority = spec.getPriority() == Priority.PRIORITY_HIGH || spec.getPriority() == Priority.PRIORITY_LOW;
    hasUniqueKey = !spec.getUniqueKey().isEmpty();
  }

  /** Returns true if {@link #options} sets something. */
  boolean hasOptions() {
    return bits != 0 || !options.getOnFailure().isEmpty();
  }

  /** Throws if the job must not start again. Warns at most once of stored options, and once of those of each submission. */
  void check(Assignment job) {
    int unset = job.getUnsetOptions() & bits;
    if (unset != 0 && !hasWarnedOfStored.getAndSet(true)) {
      var names = IntStream.range(0, STORED.size()).filter(bit -> (unset >> bit & 1) != 0).mapToObj(STORED::get).toList();
      LOG.warn(LACKS, job.getFunction(), job.getJobId(), String.join(", ", names), "Upgrade the cluster to feature level 11, and then restart this worker");
    }
    boolean lacksPriority = hasPriority && job.getPriority() == Priority.PRIORITY_NORMAL;
    boolean lacksUniqueKey = hasUniqueKey && job.getUniqueKey().isEmpty();
    if ((lacksPriority || lacksUniqueKey) && !hasWarnedOfOwn.getAndSet(true)) {
      var names = new ArrayList<String>();
      if (lacksPriority) names.add("priority");
      if (lacksUniqueKey) names.add("unique key");
      LOG.warn(LACKS, job.getFunction(), job.getJobId(), String.join(", ", names), "Pass them in each submission by name");
    }
    if (isAtMostOnce && job.getAttempt() > 1) {
      throw JobFailure.permanent("INTERRUPTED", "the handler must not start twice, and an earlier attempt has begun: check its effects before a retry");
    }
  }
}
