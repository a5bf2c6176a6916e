import { describe, expect, it } from 'vitest';
import { ALL_FAULTS, faultsOf } from '../../chaos/faults/kinds.js';
import { HELP, readOptions, UsageError } from '../../chaos/options.js';

const read = (...args: string[]) => readOptions(args, () => 7);

describe('the command line of the chaos runs', () => {
  it('defaults to three nodes, five minutes, a random seed and all faults that suit the number of nodes', () => {
    const options = read();
    expect(options).toMatchObject({
      minutes: 5,
      nodes: 3,
      seed: 7,
      network: 'auto',
      keep: false,
      json: false,
    });
    expect(options.faults).toEqual(ALL_FAULTS.filter((kind) => kind !== 'kill-two'));
    expect(read('--nodes', '5').faults).toEqual([...ALL_FAULTS]);
  });

  it('accepts kinds of faults and groups of kinds, and includes each kind once', () => {
    expect(faultsOf(['partition', 'cut-one', 'pause'])).toEqual([
      'pause',
      'cut-one',
      'cut-link',
      'cut-one-way',
      'cut-halves',
      'cut-leader',
    ]);
    expect(read('--faults', 'kill').faults).toEqual(['kill', 'kill-all']);
  });

  it.each([
    ['--nodes', '4'],
    ['--minutes', 'x'],
    ['--minutes', ''],
    ['--seed', '-1'],
    ['--rate', '0'],
    ['--network', 'carrier-pigeon'],
    ['--faults', 'kill,meteor'],
    ['--nonsense'],
  ])('rejects %s %s', (...args) => {
    expect(() => read(...args)).toThrow(UsageError);
  });

  it('runs with security and its faults, unless --plain is set', () => {
    const [secure, plain] = [read(), read('--plain')];
    expect([secure.plain, plain.plain]).toEqual([false, true]);
    expect(secure.faults).toEqual([...plain.faults, 'revoke-token', 'rotate-token', 'renew-cert']);
  });

  it.each(['security', 'revoke-token'])('rejects --plain with --faults %s', (name) => {
    expect(() => read('--plain', '--faults', `pause,${name}`)).toThrow(
      `--faults ${name}: needs TLS and access control; remove --plain`,
    );
  });

  it('lists every kind of fault in its help', () => {
    for (const kind of ALL_FAULTS) expect(HELP).toContain(kind);
  });
});
