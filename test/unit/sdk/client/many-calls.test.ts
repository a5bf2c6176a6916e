/** More concurrent calls than a node accepts on one connection. */
import { afterEach, beforeEach, expect, test } from 'vitest';
import type { JobWatcher } from '../../../../src/cluster/node/contract/interface.js';
import { Client } from '../../../../src/sdk/client/index.js';
import { jobView } from '../../server/api/grpc/fake-node.js';
import { type GrpcFixture, startGrpcFixture } from '../../server/api/grpc/harness.js';

/** A node accepts 1,000 calls on one connection. */
const CALLS = 1_500;
const ID = '01ARZ3NDEKTSV4RRFFQ69G5FAV';

let fixture: GrpcFixture;
let client: Client;
beforeEach(async () => {
  fixture = await startGrpcFixture();
});
afterEach(async () => {
  await client.close();
  await fixture.stop();
});

test('a client can follow more jobs than one connection allows, and still send other calls', async () => {
  client = new Client({ endpoints: fixture.server.address });
  const watchers: JobWatcher[] = [];
  fixture.node.watchJob = async (_namespace, _id, watcher) => {
    watchers.push(watcher);
    fixture.node.note();
    return { close: () => {} };
  };
  const runs = Array.from({ length: CALLS }, () => client.watch(ID));
  await fixture.node.until(() => watchers.length === CALLS);
  expect((await client.get(ID)).id).toBe(ID);
  await client.cancel(ID);
  for (const watcher of watchers) {
    watcher.state('accepted', jobView({ id: ID }));
    watcher.state('ended', jobView({ id: ID, state: 'succeeded', attempt: 1 }));
  }
  await Promise.all(runs.map((run) => run.result));
});

test('callsPerConnection adapts to a proxy with a lower limit', async () => {
  await fixture.stop();
  fixture = await startGrpcFixture({ limits: { streamsPerConnectionMax: 10 } });
  client = new Client({ endpoints: fixture.server.address, callsPerConnection: 9 });
  let followed = 0;
  fixture.node.watchJob = async () => {
    followed++;
    fixture.node.note();
    return { close: () => {} };
  };
  for (let i = 0; i < 100; i++) client.watch(ID);
  await fixture.node.until(() => followed === 100);
  expect((await client.get(ID)).id).toBe(ID);
});
