import { describe, expect, it } from 'vitest';
import { checkNamedFaults } from '../../chaos/faults/schedule.js';
import type { Machine } from '../../chaos/machine.js';
import { readOptions, UsageError } from '../../chaos/options.js';

const CAPABLE: Machine = {
  packets: '',
  volumes: '',
  stalls: '',
  clocks: '',
  faketime: '/faketime.so',
  gearman: true,
};
const LIMITED: Machine = { ...CAPABLE, volumes: 'cannot mount', clocks: 'no libfaketime', faketime: '' };

const read = (...args: string[]) => readOptions(args, () => 7);

describe('the selection of faults for a chaos run', () => {
  it.each(['kill-two', 'pause,kill-two', 'kill,kill-two'])(
    'rejects --faults %s with three nodes',
    (names) => {
      expect(() => read('--faults', names)).toThrow(UsageError);
      expect(() => read('--faults', names)).toThrow(
        '--faults kill-two: this fault needs five nodes; use --nodes 5',
      );
    },
  );

  it('accepts kill-two with five nodes', () => {
    expect(read('--faults', 'kill-two', '--nodes', '5').faults).toEqual(['kill-two']);
  });

  it.each([
    ['clock', 'no libfaketime'],
    ['full-disk', 'cannot mount'],
  ])('rejects the name %s only on a machine that cannot inject this fault', (kind, reason) => {
    const options = read('--faults', `pause,${kind}`);
    expect(() => checkNamedFaults(options, LIMITED)).toThrow(UsageError);
    expect(() => checkNamedFaults(options, LIMITED)).toThrow(
      `--faults ${kind}: not possible on this machine: ${reason}`,
    );
    expect(() => checkNamedFaults(options, CAPABLE)).not.toThrow();
  });

  it('accepts the default selection and names of groups, even if some of their faults cannot be injected', () => {
    expect(() => checkNamedFaults(read(), LIMITED)).not.toThrow();
    expect(() => checkNamedFaults(read('--faults', 'kill,disk'), LIMITED)).not.toThrow();
  });
});
