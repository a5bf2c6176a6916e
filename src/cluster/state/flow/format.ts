/** Formats of limits, in commands and in snapshots. */
import { converted, count, type Format, optional, u32 } from '../encoding/format.js';
import { bit, flags, record, unless } from '../encoding/record-format.js';
import type { FlowChange, FlowLimit, KeyChange, LimitChange, QueueFlow } from './types.js';

export const LIMIT: Format<FlowLimit> = converted(
  record({ runningMax: u32, startsMax: u32, perMs: u32 }),
  (limit: FlowLimit) => changedLimit(limit),
  (limit) => limit,
);

const NUMBER = optional(u32, undefined);
const SWITCH = optional(
  converted(u32, (on: boolean) => Number(on), Boolean),
  undefined,
);
const LIMIT_CHANGE = converted(
  record({ runningMax: NUMBER, startsMax: NUMBER, perMs: NUMBER }),
  (change: LimitChange | undefined) => change ?? {},
  (change) => change,
);

export const FLOW_CHANGE: Format<FlowChange> = record({
  all: LIMIT_CHANGE,
  perKey: LIMIT_CHANGE,
  ordered: SWITCH,
  stopAfterFailure: SWITCH,
});

export const KEY_CHANGE: Format<KeyChange> = converted(
  flags({
    limit: unless(undefined, LIMIT),
    clearsLimit: bit,
    weight: unless(undefined, u32),
    pauseMs: unless(undefined, count),
  }),
  (change: KeyChange) => ({
    ...change,
    limit: change.limit ?? undefined,
    clearsLimit: change.limit === null,
  }),
  ({ clearsLimit, ...change }) => ({ ...change, limit: change.limit ?? (clearsLimit ? null : undefined) }),
);

export const LIMIT_USE = record({ cost: NUMBER, pauseMs: count });

/** Returns the result of applying a change. */
export function changedFlow(before: QueueFlow, change: FlowChange): QueueFlow {
  const ordered = change.ordered ?? before.ordered;
  return {
    all: changedLimit(before.all, change.all),
    perKey: changedLimit(before.perKey, change.perKey),
    ordered,
    stopAfterFailure: change.stopAfterFailure ?? (ordered && before.stopAfterFailure),
  };
}

/** Without a rate limit, `perMs` becomes 0. */
function changedLimit(before: FlowLimit, change: LimitChange = {}): FlowLimit {
  const { runningMax = before.runningMax, startsMax = before.startsMax, perMs = before.perMs } = change;
  return { runningMax, startsMax, perMs: startsMax === 0 ? 0 : perMs };
}
