import { expect, it } from 'vitest';
import { queueDefaults } from '../../../../src/cluster/state/commands/queues.js';
import {
  ALL_FALLBACKS,
  type DefaultName,
  ENDLESS_RETRY,
  FALLBACK,
  type QueueDefaults,
} from '../../../../src/cluster/state/index.js';
import { atRepairLevel, failure, restored, run } from './failure-fixture.js';
import type { CoreFixture } from './fixture.js';
import { withOldLevels } from './fixture.js';
import { idOf, settle, submitMany, take, withFlow } from './flow-fixture.js';

const setDefaults = (f: CoreFixture, defaults: QueueDefaults, clear: DefaultName[] = []) =>
  run(f, queueDefaults({ namespace: 'default', fn: 'f', defaults, clear }));
const OWN = {
  maxAttempts: 2,
  initialBackoffMs: 3,
  maxBackoffMs: 40,
  multiplierPermille: 5_000,
  jitterPermille: 6,
};
const OF_FUNCTION = {
  maxAttempts: 20,
  initialBackoffMs: 30,
  maxBackoffMs: 400,
  multiplierPermille: 3_000,
  jitterPermille: 0,
};
const OF_CLUSTER = {
  maxAttempts: 5,
  initialBackoffMs: 1_000,
  maxBackoffMs: 300_000,
  multiplierPermille: 2_000,
  jitterPermille: 0,
};
const { fallbacks: _, ...ENDLESS } = ENDLESS_RETRY;

it.each([
  ['the function before the cluster', null, { maxAttempts: 20 }, { ...OF_CLUSTER, maxAttempts: 20 }],
  ['a choice before the function', OWN, OF_FUNCTION, OWN],
  ['the function before a fallback', { ...OWN, fallbacks: ALL_FALLBACKS }, OF_FUNCTION, OF_FUNCTION],
  [
    'a fallback before the cluster',
    { ...OWN, fallbacks: ALL_FALLBACKS },
    { maxAttempts: 20 },
    { ...OWN, maxAttempts: 20 },
  ],
  [
    'each value on its own',
    { ...OWN, maxAttempts: 0, fallbacks: FALLBACK.maxBackoffMs },
    OF_FUNCTION,
    { ...OWN, maxAttempts: 20, maxBackoffMs: 400 },
  ],
  [
    'a long backoff despite a shorter fallback',
    null,
    { initialBackoffMs: 1e6 },
    { ...OF_CLUSTER, initialBackoffMs: 1e6, maxBackoffMs: 1e6 },
  ],
  [
    'the backoff of the cluster for Gearman',
    ENDLESS_RETRY,
    { maxAttempts: 20 },
    { ...OF_CLUSTER, maxAttempts: 20 },
  ],
  ['the policy of Gearman without defaults for retries', ENDLESS_RETRY, { runTimeoutMs: 1 }, ENDLESS],
])('a waiting job takes %s', (_title, retry, defaults, expected) => {
  withOldLevels();
  const f = atRepairLevel();
  f.submit({ retry });
  f.schedule({}, { retry });
  setDefaults(f, defaults);
  const other = restored(f);
  other.advance(60_000);
  for (const seq of [1, 3])
    expect(other.core.job(seq)).toMatchObject({ retry: expected, maxAttempts: expected.maxAttempts });
});

it('fallbacks are not stored below the level', () => {
  withOldLevels();
  const [plain, marked] = [OWN, { ...OWN, fallbacks: ALL_FALLBACKS }].map((retry) => {
    const f = withFlow();
    f.submit({ retry });
    f.schedule({}, { retry });
    return f.core.stateHash();
  });
  expect(marked).toBe(plain);
});

it('attempts follow the timeout, the backoff and the number of the function', () => {
  const f = atRepairLevel();
  f.submit();
  setDefaults(f, { ...OF_FUNCTION, maxAttempts: 2, runTimeoutMs: 100 });
  take(f, 9);
  f.advance(100);
  expect(f.core.job(1)).toMatchObject({
    state: 'scheduled',
    dueWall: f.wall + 30,
    error: { code: 'TIMEOUT' },
  });
  f.advance(30);
  f.advance(100);
  expect(f.state(1)).toBe('failed');
});

it('the failure of a Gearman worker is retried only if the function sets the attempts', () => {
  const f = atRepairLevel();
  submitMany(f, 2, () => ({ retry: ENDLESS_RETRY }));
  take(f, 2);
  setDefaults(f, { initialBackoffMs: 5 });
  settle(f, 1, failure('down', undefined, 'by-defaults'));
  setDefaults(f, { maxAttempts: 2 });
  settle(f, 2, failure('down', undefined, 'by-defaults'));
  expect([f.state(1), f.state(2)]).toEqual(['failed', 'scheduled']);
});

it('an ended job has the retention of its function, unless it has its own or a waiting caller', () => {
  const f = atRepairLevel();
  setDefaults(f, { retentionMs: 0, failedRetentionMs: 500 });
  for (const spec of [{}, { retentionMs: 900 }, { foreground: true }, {}, {}]) f.submit(spec);
  take(f, 9);
  for (const seq of [1, 2, 3]) settle(f, seq);
  for (const seq of [4, 5]) settle(f, seq, failure('down'));
  expect(f.state(1)).toBe('gone');
  setDefaults(f, {}, ['retentionMs']);
  f.do((b) => b.retry('default', idOf(f, 5)));
  settle(f, 5);
  const other = restored(f);
  other.advance(500);
  expect([2, 3, 4, 5].map((seq) => other.state(seq))).toEqual([
    'succeeded',
    'succeeded',
    'gone',
    'succeeded',
  ]);
});

it('defaults keep their function, and must not contradict each other', () => {
  const f = atRepairLevel();
  setDefaults(f, {}, ['maxAttempts']);
  expect(f.core.queue('default', 'f')).toBeNull();
  setDefaults(f, { maxBackoffMs: 10 });
  expect(setDefaults(f, { initialBackoffMs: 11 }).refusal).toBe('INVALID_FIELD');
  f.do((b) => b.dropUnused(9));
  expect(f.core.queue('default', 'f')!.defaults).toEqual({ maxBackoffMs: 10 });
  setDefaults(f, {}, ['maxBackoffMs']);
  f.do((b) => b.dropUnused(9));
  expect(f.core.queue('default', 'f')).toBeNull();
});
