import { totalmem } from 'node:os';
import type { MemoryGauge } from '../../../cluster/node/index.js';
import type { Log } from '../../../shared/base/log.js';
import type { Clock } from '../../../shared/base/time/clock.js';
import { planTransit } from '../../../shared/base/transit/plan.js';
import { Transit } from '../../../shared/base/transit/transit.js';
import { MEMORY_MIN_BYTES } from './memory-plan.js';

/** At most this many disconnected clients are logged in each interval. The next event counts the others. */
const LOGGED_MAX = 100;
const LOG_INTERVAL_MS = 10_000;

/** Returns the budget of a server. Without a memory limit, it is sized for the memory of the machine. */
export function startTransit(
  {
    clock,
    log,
    memoryLimitBytes,
    memory,
  }: {
    readonly clock: Clock;
    readonly log: Log;
    readonly memoryLimitBytes: number;
    readonly memory?: MemoryGauge;
  },
  pendingBytesMax: number,
): Transit {
  const plan = planTransit(memoryLimitBytes || Math.max(MEMORY_MIN_BYTES, totalmem()), pendingBytesMax);
  const logged = { fromMs: -Infinity, events: 0, cuts: 0 };
  const transit: Transit = new Transit(clock, plan, ({ client, user, direction, idleMs, heldBytes }) => {
    const atMs = clock.monotonicMs();
    if (atMs - logged.fromMs >= LOG_INTERVAL_MS) [logged.fromMs, logged.events] = [atMs, 0];
    if (logged.events++ >= LOGGED_MAX) return;
    const clients = transit.cuts - logged.cuts;
    log.warn('process.client_disconnected', {
      clients,
      remote: client.address(),
      user: user.name,
      direction,
      idleMs,
      bytes: heldBytes,
      limitBytes: plan.slow,
    });
    logged.cuts = transit.cuts;
  });
  if (memory?.spareBytes) transit.spareBytes = memory.spareBytes;
  return transit;
}
