import { expect, onTestFinished, test } from 'vitest';
import { Client } from '../../../src/client/index.js';
import { startLink } from '../../support/link.js';
import { JOB_ID } from '../edges/grpc/fake-node.js';
import { startGrpcFixture } from '../edges/grpc/harness.js';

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
