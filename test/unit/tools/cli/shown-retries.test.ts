/** Goal: what `queues defaults` and the dashboard show for a function is what happens to its jobs. */
import { expect, it } from 'vitest';
import type { NodeApi } from '../../../../src/cluster/node/index.js';
import { queueDefaults } from '../../../../src/cluster/state/commands/queues.js';
import { SUPPORTED_LEVEL } from '../../../../src/cluster/state/levels.js';
import { ENDLESS_RETRY } from '../../../../src/cluster/state/types.js';
import { defineJob, type QueueDefaults } from '../../../../src/sdk/client/index.js';
import { Checker } from '../../../../src/server/api/common/checks/validate.js';
import { checkJobSpec } from '../../../../src/server/api/common/checks/validate-job.js';
import { roughly } from '../../../../src/shared/base/text/phrases.js';
import { showMs } from '../../../../src/shared/base/time/durations.js';
import { retriesText } from '../../../../src/shared/base/time/retry-sentences.js';
import { toSpec } from '../../../../src/shared/model/jobs/convert.js';
import { prepare } from '../../../../src/shared/model/jobs/prepare.js';
import { defaultsReport } from '../../../../src/tools/cli/commands/queue-defaults.js';
import { SeededRandom } from '../../../simulator/random.js';
import { CoreFixture, fail } from '../../cluster/state/fixture.js';

const KINDS = ['definitions', 'others'] as const;
type Kind = (typeof KINDS)[number];

/** Values that a cluster or a function may have. */
const CHOICES = {
  maxAttempts: [1, 3, 10, 40],
  initialBackoffMs: [7, 1_000, 90_000],
  maxBackoffMs: [90_000, 300_000, 3_600_000, 7_200_000],
  multiplier: [1, 1.5, 2, 3],
  jitter: [0, 0.1, 0.5],
  failedRetentionMs: [60_000, 86_400_000],
};

function draw(random: SeededRandom, isComplete: boolean): QueueDefaults {
  const entries = Object.entries(CHOICES).filter(() => isComplete || random.below(2) === 0);
  return Object.fromEntries(entries.map(([name, values]) => [name, random.pick(values)]));
}

function stored({ multiplier, jitter, ...same }: QueueDefaults) {
  return {
    ...same,
    multiplierPermille: multiplier && multiplier * 1_000,
    jitterPermille: jitter && jitter * 1_000,
  };
}

/** Submits a job as the SDK and a node do, and fails each of its attempts. Returns the backoffs and the retention that it got. */
async function observe(kind: Kind | 'gearman', own: QueueDefaults, cluster: QueueDefaults) {
  const f = new CoreFixture(stored(cluster));
  f.do((b) => b.level(SUPPORTED_LEVEL));
  const options = kind === 'definitions' ? (await prepare(defineJob('f'), undefined, {})).options : {};
  const api = { u32: () => 7 } as NodeApi;
  const spec = checkJobSpec(new Checker(), api, f.core.settings, toSpec(f.id(), 'f', '', options), false)!;
  const seq = f.submit(kind === 'gearman' ? { retry: ENDLESS_RETRY } : spec);
  f.do((b) => queueDefaults({ namespace: 'default', fn: 'f', defaults: stored(own), clear: [] }).encode(b));
  const session = f.open(10_000);
  const backoffs: number[] = [];
  for (;;) {
    f.outcome(session, fail(seq, f.token(seq)));
    if (f.state(seq) === 'failed') break;
    backoffs.push(f.core.job(seq)!.dueWall - f.wall);
    f.advance(backoffs.at(-1)!);
  }
  const endedWall = f.wall;
  while (f.state(seq) === 'failed') {
    const { wall, expiryWall } = f.core.nextDue();
    f.advance(Math.min(wall, expiryWall) - f.wall);
  }
  return { backoffs, keptMs: f.wall - endedWall };
}

/** The value of a row of the command's table for this kind of job. */
function cell(report: string, label: string, kind: Kind): string {
  const [, value, , ofDefinitions] = report.match(new RegExp(`^${label} .*`, 'm'))![0].split(/ {2,}/);
  return (kind === 'definitions' && ofDefinitions) || value!;
}

const sum = (values: readonly number[]): number => values.reduce((a, b) => a + b, 0);
const SEEDS = Array.from({ length: 40 }, (_, seed) => seed);

it.each(SEEDS)('the values shown are those in force: seed %i', async (seed) => {
  const random = new SeededRandom(seed);
  const cluster = draw(random, true);
  const own = seed === 0 ? {} : draw(random, false);
  const report = defaultsReport({ defaults: own }, cluster);
  const sentences = retriesText(stored(own), stored(cluster), roughly);
  for (const kind of KINDS) {
    const { backoffs, keptMs } = await observe(kind, own, cluster);
    const shown = (label: string): string => cell(report, label, kind);
    const ms = (label: string): number =>
      Object.values(CHOICES)
        .flat()
        .find((one) => showMs(one) === shown(label))!;
    expect([shown('attempts'), shown('keep-failed')]).toEqual([String(backoffs.length + 1), showMs(keptMs)]);
    const { backoffs: exact } = await observe(kind, { ...own, jitter: 0 }, cluster);
    let expected = ms('backoff');
    for (const [at, backoff] of backoffs.entries()) {
      expect(exact[at]).toBe(expected);
      expect(Math.abs(backoff - expected)).toBeLessThanOrEqual(
        expected * Number(shown('backoff-jitter')) + 1,
      );
      expected = Math.min(Math.floor(expected * Number(shown('backoff-multiplier'))), ms('backoff-max'));
    }
    const sentence = sentences.at(kind === 'definitions' ? 0 : -1)!;
    expect(report).toContain(sentence);
    expect(sentence).toContain(exact.length === 0 ? 'not retried' : `about ${roughly(sum(exact))}.`);
  }
  if (own.maxAttempts === undefined) expect(report).toContain('the Gearman port');
  else
    expect(await observe('gearman', { ...own, jitter: 0 }, cluster)).toEqual(
      await observe('others', { ...own, jitter: 0 }, cluster),
    );
});

it.each(SEEDS)(
  'after --retry-for, the last attempt of each kind of job is the first after that time: seed %i',
  async (seed) => {
    const random = new SeededRandom(seed);
    const cluster = draw(random, true);
    const own = { ...draw(random, false), jitter: 0 };
    const ms = (own.multiplier ?? cluster.multiplier) === 1 ? 200 : 4_000_000;
    for (const kind of [...KINDS, 'gearman'] as const) {
      const { backoffs } = await observe(kind, { ...own, maxAttempts: undefined, retryForMs: ms }, cluster);
      expect([sum(backoffs.slice(0, -1)) < ms, sum(backoffs) >= ms], kind).toEqual([true, true]);
    }
  },
);

it('without the settings of the cluster, only the jobs of a definition have known values', () => {
  const report = defaultsReport({ defaults: { maxBackoffMs: 60_000 } }, {});
  expect(KINDS.map((kind) => cell(report, 'attempts', kind))).toEqual(['36', '?']);
  expect(report).toMatch(/36 attempts, and are retried for about 30 min\.\nOther jobs depend on settings/);
});
