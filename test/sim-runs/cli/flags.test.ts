import { describe, expect, it } from 'vitest';
import { SERVED_LEVEL } from '../../../src/cluster/state/levels.js';
import { FAULT_KINDS, planOf } from '../../simulator/plan.js';
import { commandOf, flagsOf, planWith, UsageError } from './flags.js';
import { firstWithAllFaults, seedOf, simulatedSources } from './source-seeds.js';

/** Splits a printed command into arguments, as a shell would. */
function wordsOf(command: string): string[] {
  const [npm, run, sim, dashes, ...words] = command.split(' ');
  expect([npm, run, sim, dashes]).toEqual(['npm', 'run', 'sim', '--']);
  return words;
}

describe('flagsOf', () => {
  it('runs the regressions and 100 seeds by default', () => {
    expect(flagsOf([])).toMatchObject({ first: 1, count: 100, regressions: true, overrides: {} });
    expect(flagsOf(['--seeds', '7', '--from', '40'])).toMatchObject({ first: 40, count: 7 });
    expect(flagsOf(['--seeds', '0'])).toMatchObject({ count: 0, regressions: true });
    expect(flagsOf(['--no-regressions'])).toMatchObject({ regressions: false });
  });

  it('with --minutes, limits the number of seeds only if --seeds is given', () => {
    expect(flagsOf(['--minutes', '3'])).toMatchObject({ minutes: 3, count: Number.POSITIVE_INFINITY });
    expect(flagsOf(['--minutes', '3', '--seeds', '9'])).toMatchObject({ minutes: 3, count: 9 });
  });

  it('with --seed, runs only that seed', () => {
    expect(flagsOf(['--seed', '17', '--trace'])).toMatchObject({
      first: 17,
      count: 1,
      single: true,
      trace: true,
      regressions: false,
    });
  });

  it('with --from-sources, derives the first seed', () => {
    expect(flagsOf(['--seeds', '20', '--from-sources'])).toMatchObject({
      first: firstWithAllFaults(seedOf(simulatedSources()), 20),
      count: 20,
      regressions: true,
    });
  });

  it.each([
    [['--from-sources', '--from', '3'], 'cannot be combined'],
    [['--from-sources', '--seeds', '0'], 'too few'],
    [['--seed', 'x'], 'whole number'],
    [['--seed', ''], 'whole number'],
    [['--seeds=-1'], 'whole number'],
    [['--clients', '0'], 'at least 1'],
    [['--level', `${SERVED_LEVEL - 1}`], `--level must be a whole number of at least ${SERVED_LEVEL}`],
    [['--seed', '1', '--seeds', '2'], 'cannot be combined'],
    [['--trace'], '--trace requires --seed'],
    [['--seed', '1', '--frames'], '--frames requires --trace'],
    [['--faults', 'crash,flood'], 'unknown fault "flood"'],
    [['--loads', 'cron,rain'], 'unknown load "rain"'],
    [['--unheard-of'], 'unheard-of'],
    [['17'], '17'],
  ])('rejects %j', (args, why) => {
    expect(() => flagsOf(args)).toThrow(UsageError);
    expect(() => flagsOf(args)).toThrow(why);
  });

  it('reproduces every plan from its printed command', () => {
    const own = planOf(17);
    expect(commandOf(own)).toBe('npm run sim -- --seed 17');
    const plans = [
      own,
      { ...own, clients: 1 },
      { ...own, workers: 1, operations: 60, chaosMs: 1_250, nodes: own.nodes === 5 ? 3 : 5 },
      { ...own, faults: [], loads: [], level: SERVED_LEVEL },
      { ...own, loads: ['rates', 'cron'] as const },
      { ...own, faults: [FAULT_KINDS[0], FAULT_KINDS[2]] },
    ];
    for (const plan of plans) {
      const { first, overrides } = flagsOf(wordsOf(commandOf(plan)));
      expect(planWith(first, overrides)).toEqual(plan);
    }
  });
});
