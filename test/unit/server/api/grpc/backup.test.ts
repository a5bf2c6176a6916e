/** Goal: the streams of a backup follow the speed of their client, and never outlast it or the node. */
import { once } from 'node:events';
import type { JsonObject } from '@bufbuild/protobuf';
import { credentials } from '@grpc/grpc-js';
import { afterEach, expect, it } from 'vitest';
import { BackupServiceClient } from '../../../../../proto/gen/gearmesh/v1/backup.js';
import type { BackupApi } from '../../../../../src/cluster/node/contract/backup.js';
import type { GrpcServerOptions } from '../../../../../src/server/api/grpc/index.js';
import { detailsOf, type GrpcFixture, startGrpcFixture } from './harness.js';

let fixture: GrpcFixture;
let client: BackupServiceClient;

afterEach(async () => {
  client?.close();
  await fixture.stop();
});

/** Reads a snapshot without an end. `ended` resolves with the number of parts that the node has produced. */
async function endlessState(options: Partial<GrpcServerOptions> = {}) {
  fixture = await startGrpcFixture(options);
  const ended = new Promise<number>((resolve) => {
    fixture.node.backup = {
      async *readState() {
        let parts = 0;
        try {
          for (; ; parts++) yield { pages: [{ key: 'jobs/1', bytes: Buffer.alloc(256 * 1024) }], blobs: [] };
        } finally {
          resolve(parts);
        }
      },
    } as Pick<BackupApi, 'readState'> as BackupApi;
  });
  client = new BackupServiceClient(fixture.server.address, credentials.createInsecure());
  const stream = client.readState({});
  const failed = new Promise((resolve) => stream.on('error', resolve));
  await once(stream, 'readable');
  return { stream, ended, failed };
}

it('rule: backup holds - a client that reads nothing is disconnected, after few parts', async () => {
  const { stream, ended, failed } = await endlessState({ limits: { slowReaderMs: 200 } });
  expect(await ended).toBeLessThan(50);
  stream.resume();
  expect(detailsOf(await failed)).toMatchObject({
    reason: 'LIMIT_REACHED',
    metadata: { limit: 'slow-reader-ms' },
  });
});

it('the read ends when the client cancels it', async () => {
  const { stream, ended } = await endlessState();
  stream.cancel();
  expect(await ended).toBeLessThan(50);
});

it('the read ends when the node stops', async () => {
  const { stream, ended, failed } = await endlessState();
  await fixture.server.drain();
  await ended;
  stream.resume();
  expect(detailsOf(await failed).reason).toBe('SHUTTING_DOWN');
});

it.each<[string, JsonObject, string]>([
  ['ReadLog', { fromIndex: 1 }, 'cluster_id: is required'],
  ['ReadLog', { clusterId: 'other' }, 'from_index: must be'],
  ['ReadLog', { clusterId: 'other', fromIndex: 1 }, 'belongs to another cluster'],
  ['ReadBlob', {}, 'blob: is required'],
  ['ReadBlob', { blob: { id: 'name', size: 1 } }, 'blob.id: is not'],
  ['NoteBackup', {}, 'complete_at: is required'],
])('%s rejects %j', async (method, request, message) => {
  fixture = await startGrpcFixture();
  await expect(fixture.caller().call(`BackupService/${method}`, request)).rejects.toMatchObject({
    message: expect.stringContaining(message),
  });
});
