import { expect, it } from 'vitest';
import { EvictionLog } from '../../../../src/cluster/node/engine/eviction-log.js';
import { evictionsOf, noEvictions } from '../../../../src/cluster/state/jobs/evictions.js';
import type { Log } from '../../../../src/shared/base/log.js';
import type { Clock } from '../../../../src/shared/base/time/clock.js';

it('logs the evictions since the start of the node, at most once a minute for each kind', () => {
  let now = 1_000_000;
  const lines: string[] = [];
  const at = (level: string) => (event: string, fields?: object) =>
    void lines.push(`${level} ${event} ${Object.values(fields!).join(' ')}`);
  const log: Log = { debug: at('debug'), info: at('info'), warn: at('warn'), error: at('error') };
  const evictions = noEvictions();
  const functions = [
    { namespace: 'default', name: 'mail' },
    { namespace: 'shop', name: 'pay' },
    { namespace: 'default', name: 'expired' },
  ];
  const watch = new EvictionLog(
    { evictions, functionOf: (seq) => functions[seq]! },
    { wallMs: () => now, monotonicMs: () => now } as Clock,
    log,
  );
  const evict = (isFailed: boolean, jobs: number, lastWall = now): void => {
    const one = evictionsOf(evictions, 'limits.retained-jobs-max', isFailed);
    for (let i = 0; i < jobs; i++) {
      Object.assign(one, { jobs: one.jobs + 1, lastWall, lastKeptMs: 9 });
      watch.deleting(i === 0 ? 0 : 1);
      // This deletion is no eviction.
      watch.deleting(2);
    }
    watch.check();
  };
  evict(true, 100, now - 1);
  expect(lines).toEqual([]);
  evict(false, 3);
  evict(true, 2);
  now += 59_999;
  evict(false, 4);
  evict(false, 1);
  expect(lines.splice(0)).toEqual([
    'info jobs.evicted limits.retained-jobs-max 3 9 pay in shop, mail',
    'warn jobs.failed_evicted limits.retained-jobs-max 2 9 mail, pay in shop',
  ]);
  now++;
  watch.check();
  expect(lines).toEqual(['info jobs.evicted limits.retained-jobs-max 5 9 pay in shop, mail']);
});
