import type { NodeApi } from '../../../../cluster/node/contract/interface.js';
import type { Budget } from '../../../../shared/base/budget.js';
import { LEASE_WAIT_MS_MAX } from '../../common/limits.js';
import type { Exchange } from './exchange.js';
import { usedUp } from './limits.js';
import type { Options } from './options.js';
import type { Reply } from './responses.js';

/** Options of a read that sees all earlier changes. */
export const LATEST = { consistency: 'linearizable', minRevision: 0 } as const;

const STEPS_MS_DEFAULT = 30_000;

/** A request whose caller has been admitted. */
export interface Call {
  readonly exchange: Exchange;
  /** The node, with the access checks of the caller. */
  readonly api: NodeApi;
  readonly options: Options;
  readonly namespace: string;
  /** The valid function name, job id or group id in the path; '' if the path has none. */
  readonly target: string;
  readonly waitingCalls: Budget;
}

/** Resolves with the reply, or with null after streaming the response itself. */
export type Handler = (call: Call) => Promise<Reply | null>;

/** The media type of the body. The option serves generated clients, which cannot set the header, or then encode the body again. */
export function contentTypeOf({ options, exchange }: Call): string | undefined {
  return options.read('content-type') ?? exchange.request.headers['content-type'];
}

/** Returns the option `wait` in milliseconds. Throws if an option that was read so far is invalid, or if too many calls wait. */
export function admitWait({ options, waitingCalls, exchange }: Call, defaultMs: number): number {
  const waitMs = options.readMs('wait', 0, LEASE_WAIT_MS_MAX, defaultMs);
  options.throwIfInvalid();
  if (waitMs === 0) return 0;
  const { name } = exchange.user;
  if (!waitingCalls.hasRoom(name)) throw usedUp(waitingCalls, 'waiting HTTP calls');
  waitingCalls.add(name, 1);
  exchange.cleanUps.push(() => waitingCalls.add(name, -1));
  return waitMs;
}

/** As `admitWait`, for a call that takes many steps. The returned function is true until `wait` has passed. */
export function admitSteps(call: Call): () => boolean {
  const { clock } = call.exchange;
  const endMs = clock.monotonicMs() + admitWait(call, STEPS_MS_DEFAULT);
  return () => clock.monotonicMs() < endMs;
}
