import { expect, it } from 'vitest';
import type { BlobsParts } from '../../../../src/cluster/node/blobs/parts.js';
import { UploadRoom } from '../../../../src/cluster/node/blobs/upload-room.js';

const ML = { namespace: 'ml', isWorker: false };

function roomOf(stored = new Set<string>(), taken = new Set<string>()): UploadRoom {
  const core = {
    inspector: { quotaOf: (namespace: string) => ({ bytes: namespace === 'ml' ? 100 : 0 }) },
    blob: (id: string) => (taken.has(id) ? {} : null),
  };
  return new UploadRoom({ core, store: stored, uploadsMax: 4 } as unknown as BlobsParts);
}

it('leaves half of the concurrent uploads to other namespaces', () => {
  const room = roomOf();
  const first = room.admit(ML, 1);
  room.admit({ ...ML, isWorker: true }, 1);
  expect(() => room.admit(ML, 1)).toThrow('the limit for the namespace ml is 2');
  first.end(null);
  room.admit(ML, 100);
});

it('counts an upload of unknown size as it grows, and a finished one until a job takes it or it is deleted', () => {
  const [stored, taken] = [new Set(['a', 'b']), new Set<string>()];
  const room = roomOf(stored, taken);
  for (const id of stored) room.admit(ML, 40).end(id);
  const upload = room.admit(ML, -1);
  const fits = (bytes: number): boolean => upload.grow(bytes) === null;
  expect([fits(20), fits(21)]).toEqual([true, false]);
  taken.add('a');
  expect([fits(60), fits(61)]).toEqual([true, false]);
  stored.delete('b');
  expect([fits(100), fits(101)]).toEqual([true, false]);
});
