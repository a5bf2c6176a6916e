import type { GearmeshError } from '../../../../cluster/state/errors.js';
import { kindOf } from '../../../../shared/base/intake/intake.js';
import { type Sender, senderOn } from '../../../../shared/base/intake/lane.js';
import type { Deps } from '../../common/deps.js';
import { overloadedError } from '../../common/overloaded.js';
import type { ServedMethod } from './call.js';
import { countAbandoned, type Link, linkOf } from './link.js';
import type { AnyCall } from './stream.js';
import type { StreamLimits } from './stream-limits.js';

/** Starts the handler of a call, or ends the call with `refusal`. Only a unary call has `answer`. */
export type Begin = (call: AnyCall, answer?: unknown, refusal?: GearmeshError) => void;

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
    const deadline = Number(call.getDeadline());
    const leftMs = deadline - deps.clock.wallMs();
    if (answer !== undefined) limit?.called(kind, leftMs);
    if (deps.intake.admits(kind)) return begin(call, answer);
    const sender = senderOf(deps, link);
    if (deps.intake.rejects(kind, sender)) return begin(call, answer, overloadedError());
    // The client of a complete request must not count as stalled.
    link.inflow?.deliver();
    const endWait = limits.wait(kind === 'starting' ? limit : undefined, sender.client, leftMs);
    const leave = deps.intake.wait(
      kind,
      sender,
      () => {
        endWait();
        begin(call, answer);
      },
      call.requestBytes,
    );
    call.once('cancelled', () => {
      if (!leave()) return;
      endWait();
      countAbandoned(deps, link, method, deadline);
    });
  };
}
