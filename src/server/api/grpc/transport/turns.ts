import { kindOf } from '../../../../shared/base/intake/intake.js';
import { type Sender, senderOn } from '../../../../shared/base/intake/lane.js';
import type { Deps } from '../../common/deps.js';
import type { ServedMethod } from './call.js';
import { countAbandoned, type Link, linkOf } from './link.js';
import type { AnyCall } from './stream.js';
import type { StreamLimits } from './stream-limits.js';

/** Starts the handler of a call. Only a unary call has the second argument. */
export type Begin = (call: AnyCall, answer?: unknown) => void;

export function senderOf({ caller }: Deps, { socket }: Link): Sender {
  return senderOn(socket, caller!);
}

/** Lets the calls of a method with a single request wait in the `Intake`. The handler never starts for a call that ends there. */
export function inTurns(
  { method, permission, depsOf }: ServedMethod<unknown>,
  limits: StreamLimits,
  begin: Begin,
): Begin {
  const kind = kindOf(permission);
  if (kind === null) return begin;
  return (call, answer) => {
    const deps = depsOf(call.metadata);
    const link = linkOf(call.metadata);
    const limit = limits.of(link.socket);
    if (deps.intake.admits(kind)) {
      limit?.began(kind);
      begin(call, answer);
      return;
    }
    // The client of a complete request must not count as stalled.
    link.inflow?.deliver();
    const leftMs = (): number => Number(call.getDeadline()) - deps.clock.wallMs();
    const sender = senderOf(deps, link);
    const endWait = limit?.wait(kind, sender.client, leftMs());
    const isHoldable = limit?.mayCauseHold === true && leftMs() < Infinity;
    const count = (change: number): void => {
      limits.waiting += change;
      if (isHoldable) limits.countHoldable(limit, change);
    };
    count(1);
    const leave = deps.intake.wait(kind, sender, () => {
      count(-1);
      if (isHoldable) limits.began();
      endWait?.(false);
      limit?.began(kind);
      begin(call, answer);
    });
    call.once('cancelled', () => {
      if (!leave()) return;
      count(-1);
      endWait?.(true);
      countAbandoned(deps, link, method, Number(call.getDeadline()));
    });
  };
}
