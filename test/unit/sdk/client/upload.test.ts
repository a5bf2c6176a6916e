/**
 * Goal: with `allowsSilentSource`, an upload stays open while its source yields no bytes. A node that stops reading still causes
 * a timeout.
 */
import { afterEach, beforeEach, expect, test } from 'vitest';
import { Credentials } from '../../../../src/sdk/client/connection/credentials.js';
import { Link } from '../../../../src/sdk/client/connection/link.js';
import { bytesSource, type Source } from '../../../../src/sdk/client/payloads/source.js';
import { upload } from '../../../../src/sdk/client/payloads/upload.js';
import { useSteadyTime } from '../../../support/steady-time.js';
import { ScriptedNode } from './scripted-node.js';

useSteadyTime();

let node: ScriptedNode;
let to: Parameters<typeof upload>[0];

beforeEach(async () => {
  node = await ScriptedNode.start();
  const endpoints = [node.address];
  const credentials = new Credentials({}, endpoints);
  const link = new Link(node.address, {
    endpoints,
    credentials,
    channelOptions: {},
    connectTimeoutMs: 60_000,
  });
  to = { link, client: await link.open() };
});

afterEach(() => {
  to.link.close();
  node.kill();
});

test('empty messages keep an upload open while its source is silent', async () => {
  let give!: (piece: Uint8Array) => void;
  const pieces = [Promise.resolve(Buffer.from('a')), new Promise<Uint8Array>((resolve) => (give = resolve))];
  let closed = 0;
  const source: Source = {
    size: 2,
    repeatable: false,
    open: () => ({ next: async () => pieces.shift() ?? null, close: () => closed++ }),
    close() {},
  };
  let progressCalls = 0;
  const done = upload(to, source, {
    idleMs: 250,
    allowsSilentSource: true,
    keepAliveMs: 20,
    onProgress: () => progressCalls++,
  });
  const received = await node.uploads.next();
  // 20 messages, at most one per 20 ms, take longer than the time limit of 250 ms.
  while (received.parts.length < 20) await new Promise((resolve) => setTimeout(resolve, 10));
  expect(received.parts.slice(1).every((part) => part.length === 0)).toBe(true);
  expect(progressCalls).toBeGreaterThan(2);
  give(Buffer.from('b'));
  expect((await received.take()).bytes.toString()).toBe('ab');
  await done;
  expect([received.size, closed]).toEqual([2, 1]);
});

test('an upload times out if the node stops reading', async () => {
  const done = upload(to, bytesSource(Buffer.alloc(16 << 20)), { idleMs: 100, allowsSilentSource: true });
  (await node.uploads.next()).pause();
  await expect(done).rejects.toMatchObject({ reason: 'TIMED_OUT' });
});
