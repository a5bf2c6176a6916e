import { ConnectionAuthenticator } from './authenticator.js';
import { CatchUp } from './catch-up.js';
import type { GateOptions, GateParts } from './parts.js';
import { Policy } from './policy.js';
import { Rechecks } from './rechecks.js';
import { RefusalLog } from './refusal-log.js';
import type { Gate } from './types.js';

export type { GateOptions };

/** Creates the access checks of a node. They use no I/O and no other time than that of `options.clock` and of the node. */
export function createGate(options: GateOptions): Gate {
  const { source, clock, log } = options;
  const catchUp = new CatchUp(source, clock);
  const rechecks = new Rechecks(clock);
  const refusals = new RefusalLog(clock, log);
  const policy = new Policy(options, catchUp, () => rechecks.request());
  const parts: GateParts = { ...options, policy, catchUp, rechecks, refusals };
  return {
    get mode() {
      return policy.mode;
    },
    connect: (port, remote) => new ConnectionAuthenticator(parts, port, remote),
    counts: () => refusals.counts(),
    close() {
      policy.close();
      rechecks.close();
    },
  };
}
