import { expect, onTestFinished, test } from 'vitest';
import { Client } from '../../../../src/sdk/client/index.js';
import { poolOf } from '../../../../src/sdk/worker/options.js';
import { startLink } from '../../../support/link.js';
import { JOB_ID } from '../../server/api/grpc/fake-node.js';
import { startGrpcFixture } from '../../server/api/grpc/harness.js';

test.for([
  ['a list', 'listed'],
  ['a list', 'leader'],
  ['one address', 'random'],
] as const)(
  'a client with %s and the order %s does not wait for its connection to a frozen node',
  async ([kind, order]) => {
    const { server, stop } = await startGrpcFixture();
    const frozen = await startLink(server.address, new Promise(() => {}));
    let connections = 0;
    const balancer = await startLink(() => (++connections > 2 ? server : frozen).address);
    const endpoints = kind === 'a list' ? [frozen.address, server.address] : [balancer.address];
    const client = new Client({ endpoints, order, connectTimeoutMs: 600_000 });
    onTestFinished(async () => {
      await client.close();
      for (const link of [frozen, balancer]) link.close();
      await stop();
    });
    expect((await client.get(JOB_ID)).id).toBe(JOB_ID);
  },
);

test.for([
  [undefined, ['b:1', 'c:1']],
  ['listed', ['b:1']],
] as const)('with the order %s, the workers of a lost node continue at %j', ([order, expected]) => {
  const successors = Array.from({ length: 64 }, () => {
    const { addresses } = poolOf({ endpoints: ['a:1', 'b:1', 'c:1'], ...(order && { order }) });
    return addresses[(addresses.indexOf('a:1') + 1) % 3];
  });
  expect(new Set(successors)).toEqual(new Set(expected));
});
