/** Goal: a slow or unavailable name server delays the first connection between two nodes, and no later one. */
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it, onTestFinished } from 'vitest';
import { SlowNames } from '../../../support/slow-names.js';
import { Fixture } from './fixture.js';

const HANDSHAKE_MS = 1_000;

it('a node connects after a look-up that outlasts the handshake, and keeps the address until the name is deleted', async () => {
  const names = new SlowNames();
  const fixture = new Fixture();
  onTestFinished(() => fixture.close());
  const a = await fixture.node('a', { limits: { handshakeTimeoutMs: HANDSHAKE_MS } });
  let b = await fixture.node('b');
  const peers = [a.address, { ...b.address, host: 'b.test' }];
  for (const node of [a, b]) node.transport.setPeers(peers);
  await sleep(1.2 * HANDSHAKE_MS);
  expect([names.pending, a.seen.all]).toEqual([1, []]);
  names.answer();
  await a.connected('b');

  const restart = async (meanwhile: () => void): Promise<void> => {
    const { port } = b.address;
    await b.transport.close();
    await expect.poll(() => names.pending).toBe(1);
    meanwhile();
    b = await fixture.node('b', { port });
    b.transport.setPeers(peers);
  };
  for (const meanwhile of [() => {}, () => names.fail('EAI_AGAIN')]) {
    await restart(meanwhile);
    await b.connected('a');
  }

  await b.transport.close();
  await expect
    .poll(() => {
      names.fail('ENOTFOUND');
      return JSON.stringify(a.log.all);
    })
    .toContain('control: ENOTFOUND');
});
