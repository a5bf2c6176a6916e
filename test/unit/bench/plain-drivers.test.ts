import { once } from 'node:events';
import { createServer } from 'node:http2';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { expect, it, onTestFinished } from 'vitest';
import { SubmitJobRequest } from '../../../proto/gen/gearmesh/v1/job.js';
import { isUlid } from '../../../src/shared/common/ulid.js';
import { stubDriver } from '../../bench/peers/plain-drivers.js';

it('the driver with plain gRPC calls repeats a submission with its id after ABORTED and UNAVAILABLE', async () => {
  const statuses = ['10', '14', '0'];
  const ids: string[] = [];
  const server = createServer(async (request, response) => {
    ids.push(SubmitJobRequest.decode((await buffer(request)).subarray(5)).job!.id);
    response.setHeader('grpc-status', statuses.shift()!);
    response.end();
  }).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  const address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  const producer = await stubDriver({ checkout: '', options: {} }).producer(address, 'bench');
  onTestFinished(() => producer.close());

  await new Promise<void>((accepted) => producer.submit(Buffer.from('x'), accepted));
  expect(isUlid(ids[0]!)).toBe(true);
  expect(ids).toEqual([ids[0], ids[0], ids[0]]);
});
