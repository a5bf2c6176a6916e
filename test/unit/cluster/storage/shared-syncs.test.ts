import { setImmediate as turn } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { sharedSyncs } from '../../../../src/cluster/storage/shared-syncs.js';

test('calls share only a sync that begins after them, and the failure of the one before', async () => {
  const begun: { resolve(): void; reject(error: Error): void }[] = [];
  const sync = sharedSyncs(() => new Promise((resolve, reject) => begun.push({ resolve, reject })));
  const ended: number[] = [];
  for (const [i, path] of ['a', 'a', 'a', 'b'].entries()) void sync(path).then(() => ended.push(i));
  begun[0]!.resolve();
  await turn();
  expect(ended).toEqual([0]);
  begun[2]!.resolve();
  await turn();
  expect([ended, begun.length]).toEqual([[0, 1, 2], 3]);

  const failed = Promise.allSettled([sync('a'), sync('a')]);
  begun[3]!.reject(new Error('EIO'));
  expect((await failed).map(({ status }) => status)).toEqual(['rejected', 'rejected']);
  void sync('a');
  expect(begun).toHaveLength(5);
});
