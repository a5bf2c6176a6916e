import { expect, it } from 'vitest';
import type { JobRecord } from '../../../../src/cluster/state/jobs/record.js';
import { type Entry, entriesOf, toEntry } from '../../../../src/cluster/state/steps/journal.js';
import { SeededRandom } from '../../../simulator/random.js';

it('reads the present entries of a long journal after any change, also if its memory is reused', () => {
  const random = new SeededRandom(1);
  const memory = Buffer.alloc(1 << 20);
  let length = 0;
  const page = { attachments: { get: () => memory.subarray(0, length) } };
  const job = { seq: 1, page, extras: null } as unknown as JobRecord;
  const fresh = (turn: number) =>
    toEntry({ kind: 'run', name: `${turn}`, value: Buffer.alloc(random.below(900), turn) }, turn);
  const shown = (all: Entry[]) => all.map(({ name, value }) => `${name} ${value.length} ${value[0]}`);
  const entries: Entry[] = [];
  let [before, reused] = [entriesOf(job), 0];
  for (let turn = 0; turn < 400; turn++) {
    const at = random.chance(700) ? entries.length : random.below(entries.length + 1);
    entries.splice(at, random.pick([0, 1, 1, 3]), ...(random.chance(900) ? [fresh(turn)] : []));
    length = Buffer.concat(entries.map(({ stored }) => stored)).copy(memory.fill(0, 0, length));
    const read = entriesOf(job);
    expect(shown(read)).toEqual(shown(entries));
    if (read[0] === before[0]) reused++;
    before = read.splice(0);
  }
  expect(reused).toBeGreaterThan(200);
});
