import {
  type Held as ProtoHeld,
  type PlaceInLine as ProtoPlace,
  HeldReason as ProtoReason,
} from '../../../../../proto/gen/gearmesh/v1/common.js';
import type {
  Key,
  Limit,
  QueueFlow as ProtoFlow,
  SharedLimit,
} from '../../../../../proto/gen/gearmesh/v1/queue.js';
import type {
  FlowLimit,
  Held,
  HeldReason,
  KeyView,
  PlaceInLine,
  QueueFlow,
  SharedView,
} from '../../../../cluster/state/types.js';
import { toDuration, toDurationIfSet, toTimestampIfSet } from './time.js';

const REASONS: { readonly [reason in HeldReason]: ProtoReason } = {
  running: ProtoReason.RUNNING,
  rate: ProtoReason.RATE,
  'key-running': ProtoReason.KEY_RUNNING,
  'key-rate': ProtoReason.KEY_RATE,
  'key-paused': ProtoReason.KEY_PAUSED,
  'key-order': ProtoReason.KEY_ORDER,
  'key-failed': ProtoReason.KEY_FAILED,
  'shared-running': ProtoReason.SHARED_RUNNING,
  'shared-rate': ProtoReason.SHARED_RATE,
  'shared-cost': ProtoReason.SHARED_COST,
  'shared-paused': ProtoReason.SHARED_PAUSED,
  'quota-running': ProtoReason.QUOTA_RUNNING,
};

export function toHeld(held: Held): ProtoHeld {
  return {
    reason: REASONS[held.reason],
    // Corrections can raise a cost above any limit.
    used: Math.min(held.used, 2 ** 32 - 1),
    max: held.max,
    per: toDurationIfSet(held.perMs),
    until: toTimestampIfSet(held.untilWall),
    blockedBy: held.blockedBy,
    sharedLimit: held.sharedLimit,
  };
}

export function toPlace({ ahead, isExact, otherKeys, otherFunctions }: PlaceInLine): ProtoPlace {
  return { ahead, exact: isExact, otherKeys, otherFunctions: [...otherFunctions] };
}

function toLimit({ runningMax, startsMax, perMs }: FlowLimit): Limit {
  return { runningMax, startsMax, per: startsMax === 0 ? undefined : toDuration(perMs) };
}

export function toFlow({ all, perKey, ordered, stopAfterFailure }: QueueFlow): ProtoFlow {
  return { all: toLimit(all), perKey: toLimit(perKey), ordered, stopAfterFailure };
}

export function toKey(view: KeyView): Key {
  return {
    key: view.key,
    scheduled: view.scheduled,
    waiting: view.waiting,
    running: view.running,
    oldestWaitingSince: toTimestampIfSet(view.oldestWaitingWall),
    limit: view.limit === null ? undefined : toLimit(view.limit),
    weight: view.weight,
    pausedUntil: toTimestampIfSet(view.pausedUntilWall),
    held: view.held === null ? undefined : toHeld(view.held),
  };
}

export function toSharedLimit({ perMs, pausedUntilWall, ...view }: SharedView): SharedLimit {
  return { ...view, per: toDurationIfSet(perMs), pausedUntil: toTimestampIfSet(pausedUntilWall) };
}
