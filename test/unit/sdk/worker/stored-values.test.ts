import { expect, it, vi } from 'vitest';
import { EntryKind, JobState, JournalEntry } from '../../../../proto/gen/gearmesh/v1/common.js';
import { ListInputsResponse } from '../../../../proto/gen/gearmesh/v1/worker.js';
import { ChildReader, ValueCache } from '../../../../src/sdk/worker/steps/stored-values.js';

const callOf = (name: string, seconds = 1) =>
  JournalEntry.create({
    kind: EntryKind.CALL,
    name,
    groupId: name,
    value: Buffer.from('1'),
    endedAt: { seconds },
  });

it('drops the oldest values of a full cache', () => {
  const cache = new ValueCache(25_000);
  for (const key of 'abc') cache.set(key, new Uint8Array(10_000));
  expect([...'abc'].map((key) => cache.get(key)?.length)).toEqual([undefined, 10_000, 10_000]);
});

it('reads the children of parallel steps in one call, and again only if they can have changed', async () => {
  const list = vi.fn(async (steps: string[]) =>
    ListInputsResponse.create({
      inputs: steps.map((groupId) => ({
        groupId,
        state: groupId === 'failed' ? JobState.FAILED : JobState.SUCCEEDED,
      })),
    }),
  );
  const cache = new ValueCache();
  for (const seconds of [1, 2]) {
    const steps = [callOf('same'), callOf('failed'), callOf('retried', seconds)];
    const reader = new ChildReader(cache, list);
    reader.expect(steps);
    const children = await Promise.all(steps.map((step) => reader.of(step)));
    expect(children.map((inputs) => inputs![0]!.groupId)).toEqual(['same', 'failed', 'retried']);
  }
  expect(list.mock.calls.join(' ')).toBe('same,failed,retried failed,retried');
});
