/** Goal: a slow name server delays the first connection of a client, and no later one. */
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it, onTestFinished } from 'vitest';
import { Job } from '../../../../proto/gen/gearmesh/v1/common.js';
import { Client } from '../../../../src/sdk/client/index.js';
import { SlowNames } from '../../../support/slow-names.js';
import { ScriptedNode } from './scripted-node.js';

async function start() {
  const node = await ScriptedNode.start();
  node.unary.set('getJob', () => Job.fromPartial({ id: 'j' }));
  const endpoints = node.address.replace('127.0.0.1', 'queue.test');
  const client = new Client({ endpoints, connectTimeoutMs: 500, timeoutMs: 50_000 });
  onTestFinished(() => client.close().then(() => node.kill()));
  return { node, client, names: new SlowNames() };
}

it('a call waits for a look-up beyond the time limit for connecting, and the next connection does not', async () => {
  const { node, client, names } = await start();
  const found = client.get('j');
  await sleep(1_200);
  names.answer();
  expect((await found).id).toBe('j');
  node.kill();
  await node.restart();
  expect((await client.get('j')).id).toBe('j');
});

it('a call that times out names the look-up', async () => {
  const { client } = await start();
  await expect(client.get('j', { timeoutMs: 1_500 })).rejects.toThrow('check the name servers');
});
