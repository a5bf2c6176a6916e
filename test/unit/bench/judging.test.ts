import { describe, expect, test } from 'vitest';
import { compared, ratioLines } from '../../bench/comparison/ratios.js';
import { perJob } from '../../bench/counts.js';
import { longestGap } from '../../bench/gaps.js';
import { readOptions } from '../../bench/options.js';
import { type MachineSpeed, Report } from '../../bench/report.js';

/** Times of the spin loop before and after a run, milliseconds. A run is calm if both are close to the best time of all runs. */
const CALM: MachineSpeed = { spinBefore: 50, spinAfter: 51 };
const LOADED: MachineSpeed = { spinBefore: 50, spinAfter: 80 };

function newReport(): { report: Report; lines: string[] } {
  const lines: string[] = [];
  return { report: new Report((line) => lines.push(line)), lines };
}

describe('limits', () => {
  test('are checked for each run, and the report counts the calm runs separately', () => {
    const { report, lines } = newReport();
    report.add('W3', '', { p50: 1, p99: 6, fdatasyncP50: 0.2 }, { run: 1, speed: CALM });
    report.add('W3', '', { p50: 1, p99: 4, fdatasyncP50: 0.1 }, { run: 2, speed: LOADED });
    report.checkLimits();
    expect(lines).toContain(
      'W3    p50 (at most 0.85 to 1.00 ms): 1.00 1.00~!; met in 1 of 2, in 1 of 1 calm ones',
    );
    expect(lines).toContain('W3    p99 (at most 5.00 ms): 6.00! 4.00~; met in 1 of 2, in 0 of 1 calm ones');
  });

  test('can be lower bounds, and are skipped if the figure to check is missing', () => {
    const { report, lines } = newReport();
    report.add('W10a', '', { ratio: 0.25 }, { run: 1 });
    report.add('W10b', '', { value: 1 }, { run: 1 });
    report.checkLimits();
    expect(lines.join('\n')).toContain('W10a  ratio (at least 0.30 × gearmand): 0.25!; met in 0 of 1');
    expect(lines.join('\n')).not.toContain('W10b  ratio');
  });

  test('count as exceeded if they are computed from another figure that was not measured', () => {
    const { report, lines } = newReport();
    report.add('W3', '', { p50: 1 });
    report.checkLimits();
    expect(lines.join('\n')).toContain('met in 0 of 1');
  });

  test('do not apply to other systems', () => {
    const { report, lines } = newReport();
    report.add('W1', '', { perSecond: 1, serversUs: 1_000 }, { side: 'nats-always' });
    report.checkLimits();
    expect(lines.join('\n')).not.toContain('serversUs');
  });
});

describe('ratios', () => {
  const bench = (): Report => {
    const { report } = newReport();
    for (const [run, ours] of [100, 300, 200].entries()) {
      report.add('W1', '', { perSecond: ours, serversUs: 10, clientUs: 2 }, { run: run + 1 });
    }
    for (const [run, theirs] of [41, 40, 10].entries()) {
      report.add('W1', '', { perSecond: theirs, serversUs: 50 }, { run: run + 1, side: 'nats-always' });
    }
    report.add('W3', '', { p50: 2 }, { run: 1 });
    report.add('W3', '', { p50: 2 }, { run: 1, side: 'rabbitmq' });
    report.add('W3', '', { p50: 1 }, { run: 1, side: 'nats-always' });
    return report;
  };

  test('compare the turns in pairs, and include the goal', () => {
    expect(ratioLines(compared(bench()))).toEqual([
      'W1    nats-always: ours 200/s (100 to 300), theirs 40.00/s (10.00 to 41.00): ratio 7.50 (2.44 to 20.00) (≥ 1.2: met)',
      'W3    nats-always: ours 2.00 ms, theirs 1.00 ms: ratio 2.00',
      'W3    rabbitmq: ours 2.00 ms, theirs 2.00 ms: ratio 1.00 (≤ 0.8: not met)',
    ]);
  });
});

describe('the longest gap between acknowledgements', () => {
  test('counts in full even if it extends beyond the given period', () => {
    const acknowledged = (...times: readonly number[]) => ({
      at: times.map((t) => t - 1),
      waits: times.map(() => 1),
    });
    expect(longestGap(acknowledged(10, 95, 130, 140, 200), 100, 135)).toBe(35);
    expect(longestGap(acknowledged(10, 160), 100, 150)).toBe(150);
    expect(longestGap(acknowledged(10, 20), 100, 150)).toBe(130);
    expect(longestGap(acknowledged(), 100, 150)).toBe(50);
  });
});

describe('options', () => {
  test('select a workload with all its variants, and all workloads by default', () => {
    expect([...readOptions(['--only', 'W5'])!.only]).toEqual(['W5', 'W5j', 'W5f', 'W5w']);
    expect(readOptions([])!.only.has('W19')).toBe(true);
    expect(readOptions(['--help'])).toBeNull();
  });

  test.each([
    [['--only', 'W1,W99'], 'W99'],
    [['--runs', '0'], '--runs'],
    [['--seconds', 'x'], '--seconds'],
    [['--scale', ''], '--scale'],
    [['--unknown'], '--unknown'],
  ])('reject %j', (args, named) => {
    expect(() => readOptions(args)).toThrow(named);
  });
});

test('counts relate to the jobs of one load, and unknown ones are left out', () => {
  const before = { serversUs: 1_000, syncs: 10, entries: 5, fileBytesWritten: 500 };
  const after = { serversUs: 21_000, syncs: 25, entries: 10, fileBytesWritten: 20_500 };
  expect(perJob(before, after, 100, 100).figures).toEqual({
    serversUs: 200,
    syncs: 0.15,
    jobsPerEntry: 20,
    writtenPerByte: 2,
  });
});
