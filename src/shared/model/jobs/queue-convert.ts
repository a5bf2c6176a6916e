import type {
  QueueDefaults as WireDefaults,
  Limit as WireLimit,
  Queue as WireQueue,
} from '../../../../proto/gen/gearmesh/v1/queue.js';
import type { Complete } from '../../common/fields.js';
import type { Limit, SharedLimitInfo } from '../limit-types.js';
import type { QueueDefaults, QueueInfo } from '../types.js';
import { fromDuration, fromTimestamp } from './convert.js';

const NO_TOTALS: QueueInfo['totals'] = {
  submitted: 0,
  coalesced: 0,
  started: 0,
  succeeded: 0,
  failedAttempts: 0,
  failed: 0,
  retried: 0,
  cancelled: 0,
  expired: 0,
  leasesLost: 0,
  failedEvicted: 0,
};

export function fromLimit(limit: WireLimit | undefined): Required<Limit> {
  return {
    running: limit?.runningMax ?? 0,
    starts: limit?.startsMax ?? 0,
    perMs: fromDuration(limit?.per) ?? 0,
  };
}

function fromSharedLimit(limit: NonNullable<WireQueue['sharedLimit']>): SharedLimitInfo {
  const { name, costMax, defaultCost, running, starts, cost } = limit;
  const pausedUntil = fromTimestamp(limit.pausedUntil);
  return {
    name,
    ...fromLimit(limit),
    cost: costMax,
    defaultCost,
    used: { running, starts, cost },
    pausedUntil,
  };
}

function fromDefaults(defaults: Partial<WireDefaults> = {}): QueueDefaults {
  const all: Complete<QueueDefaults> = {
    maxAttempts: defaults.maxAttempts,
    retryForMs: fromDuration(defaults.retryFor),
    atMostOnce: defaults.atMostOnce,
    initialBackoffMs: fromDuration(defaults.initialBackoff),
    maxBackoffMs: fromDuration(defaults.maxBackoff),
    multiplier: defaults.multiplier,
    jitter: defaults.jitter,
    runTimeoutMs: fromDuration(defaults.runTimeout),
    retentionMs: fromDuration(defaults.retention),
    failedRetentionMs: fromDuration(defaults.failedRetention),
    onFailure: defaults.onFailure,
  };
  return Object.fromEntries(Object.entries(all).filter(([, value]) => value !== undefined));
}

export function fromQueue(queue: WireQueue): QueueInfo {
  return {
    namespace: queue.namespace,
    function: queue.function,
    waiting: { high: queue.waitingHigh, normal: queue.waitingNormal, low: queue.waitingLow },
    scheduled: queue.scheduled,
    inBackoff: queue.inBackoff,
    running: queue.running,
    kept: {
      succeeded: queue.succeeded,
      failed: queue.failed,
      cancelled: queue.cancelled,
      expired: queue.expired,
    },
    oldestWaitingSince: fromTimestamp(queue.oldestWaitingSince),
    workers: queue.workers,
    ...(queue.drainedWorkers !== undefined && { drainedWorkers: queue.drainedWorkers }),
    credits: queue.credits,
    ...(queue.stuckSlots !== undefined && { stuckSlots: queue.stuckSlots, stuckWorkers: queue.stuckWorkers }),
    demand: queue.demand,
    sharedLimit: queue.sharedLimit && fromSharedLimit(queue.sharedLimit),
    paused: queue.paused,
    pausedByRestore: queue.pausedByRestore,
    jobsMax: { high: queue.jobsMaxHigh, normal: queue.jobsMaxNormal, low: queue.jobsMaxLow },
    flow: {
      all: fromLimit(queue.flow?.all),
      perKey: fromLimit(queue.flow?.perKey),
      ordered: queue.flow?.ordered ?? false,
      stopAfterFailure: queue.flow?.stopAfterFailure ?? false,
    },
    held: queue.held,
    keys: queue.keys,
    defaults: fromDefaults(queue.defaults),
    ...(queue.declaredDefaults && { declaredDefaults: fromDefaults(queue.declaredDefaults) }),
    ...(queue.resultEviction && {
      resultEviction: {
        keptForMs: fromDuration(queue.resultEviction.keptFor) ?? 0,
        cause: queue.resultEviction.cause,
      },
    }),
    unacknowledged: queue.unacknowledged,
    totals: queue.totals ?? NO_TOTALS,
  };
}
