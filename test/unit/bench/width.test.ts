import { describe, expect, it } from 'vitest';
import { readOptions } from '../../bench/options.js';
import { lineOf, type Measured, ranked } from '../../bench/width/costs.js';

const PLAIN = { nodesUs: 30, clientUs: 10 };

function row(feature: string, small: [number, number], large: [number, number]): Measured {
  const cost = ([nodesUs, clientUs]: [number, number]) => ({ nodesUs, clientUs });
  return { via: 'go', feature, unit: 'job', units: 500, small: cost(small), large: cost(large) };
}

describe('the table of features and interfaces', () => {
  it('relates the time of nodes and client to that of a plain job', () => {
    expect(ranked([row('run', [300, 100], [20, 100])], PLAIN)).toMatchObject([
      { multiple: 3, smallMultiple: 10 },
    ]);
  });

  it('begins with the highest cost at the large input', () => {
    const rows = [
      row('start', [9_000, 0], [90, 0]),
      row('client', [1, 1], [10, 900]),
      row('nodes', [1, 1], [400, 10]),
    ];
    expect(ranked(rows, PLAIN).map(({ feature }) => feature)).toEqual(['client', 'nodes', 'start']);
  });

  it('marks a unit that costs more than twice as much in the large input', () => {
    const rows = [
      row('steep', [50, 50], [50, 450]),
      row('double', [50, 50], [150, 50]),
      row('falling', [500, 0], [5, 0]),
    ];
    expect(ranked(rows, PLAIN).map((one) => lineOf(one).replace(/ +/g, ' '))).toEqual([
      ' 12.5 2.5 go steep 500 × job 50 + 450 GROWS 5.0 ×',
      ' 5.0 2.5 go double 500 × job 150 + 50',
      ' 0.1 12.5 go falling 500 × job 5 + 0',
    ]);
  });

  it('runs only if it is named, with the rows of its filter', () => {
    expect(readOptions([])!.only).not.toContain('W48');
    const { width } = readOptions(['--only', 'W48', '--width', 'php,retry,go', '--nodes', '3'])!;
    expect(width).toEqual({ interfaces: ['go', 'php'], features: ['retry'], nodes: 3 });
    expect(readOptions(['--width', 'retry'])!.width.interfaces).toHaveLength(8);
    expect(() => readOptions(['--width', 'rust'])).toThrow('--width rust: unknown row');
    expect(() => readOptions(['--nodes', '2'])).toThrow('--nodes 2: must be 1 or 3');
  });
});
