import { expect, it } from 'vitest';
import type { NodeStatus } from '../../../../src/cluster/node/known/status.js';
import {
  LogHistory,
  readHistory,
  type StoredHistory,
} from '../../../../src/cluster/node/replication/log-history.js';
import { SUPPORTED_LEVEL } from '../../../../src/cluster/state/levels.js';
import { SeededRandom } from '../../../simulator/random.js';
import { World } from '../../../simulator/world.js';

/** A log as the term of each entry, from index 1 on. The first entry of a term is empty, and the others contain `content`. */
interface Log {
  readonly terms: readonly number[];
  readonly content: string;
  /** Number of entries that the node got as a snapshot. */
  readonly skipped?: number;
}

/** Returns the history of a node that has applied the log and was restarted, and its status. */
async function restarted({ terms, content, skipped = 0 }: Log, level = SUPPORTED_LEVEL) {
  let stored: StoredHistory = { terms: [], applied: [] };
  const writeNote = async (_: string, value: unknown): Promise<void> => {
    stored = JSON.parse(JSON.stringify(value));
  };
  const parts = { directory: { writeNote }, clock: new World(1).clock(0), core: { level } };
  const before = new LogHistory(stored, parts);
  for (const [at, term] of terms.entries()) {
    const data = Buffer.from(term === terms[at - 1] ? content : '');
    if (at >= skipped) before.entryApplied({ term, index: at + 1, kind: 'command', data });
  }
  await before.flush();
  const history = new LogHistory(stored, parts);
  const status = { commit: terms.length, ...history.describe(terms.at(-1)!) } as NodeStatus;
  return { history, status, stored };
}

async function isConflictFound(one: Log, other: Log): Promise<boolean> {
  const [a, b] = [await restarted(one), await restarted(other)];
  return a.history.conflictWith(b.status) + b.history.conflictWith(a.status) > 0;
}

function extended(terms: readonly number[], random: SeededRandom): number[] {
  const all = [...terms];
  for (let left = 1 + random.below(6); left > 0; left--) all.push(all.at(-1)! + random.pick([0, 0, 1, 2]));
  return all;
}

it('finds no conflict between two parts of one log', async () => {
  const random = new SeededRandom(1);
  for (let i = 0; i < 1_000; i++) {
    const terms = extended([1], random);
    const [one, other] = [terms, extended(terms, random)].map((part) => ({
      terms: part,
      content: 'a',
      skipped: random.below(part.length),
    }));
    expect(await isConflictFound(one!, other!), JSON.stringify([one, other])).toBe(false);
  }
});

it('finds the conflict if an old copy has begun a term where the other log continues the last one', async () => {
  const random = new SeededRandom(2);
  for (let i = 0; i < 1_000; i++) {
    const intact = extended([1, 1, 1], random);
    const copy = [1, 1, ...Array<number>(1 + random.below(8)).fill(2 + random.below(4))];
    const logs = [
      { terms: intact, content: 'a' },
      { terms: copy, content: 'a' },
    ] as const;
    expect(await isConflictFound(...logs), JSON.stringify(logs)).toBe(true);
  }
});

it('stores the rows of release 0.7.0 at its level', async () => {
  const { stored } = await restarted({ terms: [1, 1, 2], content: 'a' }, 9);
  expect(stored.terms.map((row) => row.length)).toEqual([3, 3]);
});

it('keeps the newest 1,000 terms, and the 1,000 disks that reported last', async () => {
  const numbers = Array.from({ length: 1_002 }, (_, i) => i + 1);
  const { history, stored } = await restarted({ terms: numbers, content: 'a' });
  expect(stored.terms.map(([term]) => term)).toEqual(numbers.slice(2));
  for (const number of numbers) {
    history.peerApplied('busy', number);
    history.peerApplied(`disk ${number}`, 7);
  }
  expect(['busy', 'disk 3', 'disk 4'].map((disk) => history.appliedBy(disk))).toEqual([1_002, 0, 7]);
});

it('a history that cannot be read counts as empty', async () => {
  const directory = { readNote: () => Promise.reject(new Error('damaged')) };
  expect(await readHistory(directory as never)).toEqual({ terms: [], applied: [] });
});
