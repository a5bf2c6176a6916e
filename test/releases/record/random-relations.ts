import type { Client, JobOptions } from '../../../src/sdk/client/index.js';
import type { SeededRandom } from '../../simulator/random.js';

const GROUPS = ['g1', 'g2', 'g3', 'g4'];
const ENDINGS = ['succeeded', 'ended', 'failed'] as const;

/** Returns random rules for a submission. Times are short, so that windows and groups end during the work. */
export function randomRules(random: SeededRandom, key: string, jobId: string): JobOptions {
  const ms = 1 + random.below(1_500);
  const groupId = random.pick(GROUPS);
  return random.pick<JobOptions>([
    { debounce: { key, ms, maxMs: 2_000 } },
    { throttle: { key, ms } },
    { uniqueKey: key, unique: { windowMs: ms, fromEnd: true } },
    { uniqueKey: key, unique: { scope: 'waiting', replace: random.chance(500) } },
    { groupId },
    { groupId, key },
    { after: { jobId, on: random.pick(ENDINGS) } },
    { after: { groupId, on: random.pick(ENDINGS) } },
  ]);
}

/** Makes a random change of jobs or groups. */
export function randomChange(
  random: SeededRandom,
  client: Client,
  fn: string,
  jobId: string,
): Promise<unknown> {
  const id = random.pick(GROUPS);
  const [keep, failFast] = [random.chance(500), random.chance(300)];
  const create = () => client.groups.create({ id, keep, failFast, idleTimeoutMs: 5_000, retentionMs: 1_000 });
  const names = random.pick([[], ['a'], ['a', 'b']]);
  return random.pick<() => Promise<unknown>>([
    create,
    create,
    () => client.groups.close(id, { ignoreRejected: true }),
    () => client.groups.cancel(id, { cleanUp: false }),
    () => client.update(jobId, { priority: 'high', delayMs: random.below(300) }),
    () => client.update(jobId, { payload: 'updated' }),
    () => client.queues.setDefaults(fn, { maxAttempts: random.pick([null, 1, 3]) }),
    () => client.retryMany({ function: fn, states: ['failed'] }),
    () => client.acknowledgeMany({ function: fn }),
    () => client.cancelMany({ function: fn, states: ['scheduled'] }),
    () =>
      client.schedules.apply(
        'random',
        names.map((name) => ({ name, function: fn, cron: '@yearly' })),
        { allowEmpty: true },
      ),
  ])();
}
