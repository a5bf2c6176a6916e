/** Clients and workers with `order: 'leader'`: they find the leader, follow it, and work without it. */
import { status } from '@grpc/grpc-js';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { Cluster } from '../../../../proto/gen/gearmesh/v1/cluster.js';
import { ServeFrame } from '../../../../proto/gen/gearmesh/v1/worker.js';
import { Client } from '../../../../src/sdk/client/index.js';
import { Worker } from '../../../../src/sdk/worker/index.js';
import { useSteadyTime } from '../../../support/steady-time.js';
import { accepted, refusal, ScriptedNode } from './scripted-node.js';

useSteadyTime();

let nodes: [ScriptedNode, ScriptedNode, ScriptedNode];
/** Index of the leader in `nodes`; -1 if there is none. */
let leader: number;
let client: Client;

/** Returns the getCluster handler for the node with index `at`. */
function answer(at: number, addresses = nodes.map((node) => node.address)) {
  return () =>
    Cluster.fromPartial({
      leader: leader < 0 ? '' : `n${leader}`,
      nodes: addresses.map((grpcAddress, i) => ({ name: `n${i}`, grpcAddress })),
      answeredBy: `n${at}`,
    });
}

beforeEach(async () => {
  nodes = await Promise.all([ScriptedNode.start(), ScriptedNode.start(), ScriptedNode.start()]);
  leader = 2;
  for (const [i, node] of nodes.entries()) node.unary.set('getCluster', answer(i));
  client = new Client({ endpoints: nodes.map((node) => node.address), order: 'leader' });
  taken = [];
  withheld = [];
  silent = false;
  for (const i of nodes.keys()) void accept(i);
});

afterEach(async () => {
  for (const node of nodes) node.kill();
  await client.close();
});

/** Node and payload of each job, in the order of arrival. */
let taken: [number, string][];
/** While true, no answers are sent. They are collected in `withheld`. */
let silent: boolean;
let withheld: (() => void)[];

/** Accepts all jobs at this node. */
async function accept(at: number): Promise<void> {
  for (;;) {
    const stream = await nodes[at]!.submits.next();
    void (async () => {
      for (;;) {
        const frame = await stream.frames.next();
        for (const { payload } of frame.jobs) taken.push([at, Buffer.from(payload).toString()]);
        const answer = (): void => stream.send(accepted(frame));
        if (silent) withheld.push(answer);
        else answer();
      }
    })();
  }
}

/** Submits jobs until one arrives at a node whose index satisfies `isWanted`. */
async function until(isWanted: (at: number) => boolean): Promise<void> {
  do {
    await new Promise((resolve) => setTimeout(resolve, 20));
    await client.submit('f', `${taken.length}`);
  } while (!isWanted(taken.at(-1)![0]));
}

const lookups = (): number => nodes.reduce((sum, node) => sum + node.calls.length, 0);

describe('a client that prefers the leader', () => {
  test('locates it with one lookup', async () => {
    await client.submit('f', '');
    expect(taken).toEqual([[2, '']]);
    expect(lookups()).toBe(1);
  });

  test('locates it if the nodes know each other by different addresses', async () => {
    for (const [i, node] of nodes.entries()) {
      node.unary.set('getCluster', answer(i, ['inside:1', 'inside:2', 'inside:3']));
    }
    await client.submit('f', '');
    expect(taken).toEqual([[2, '']]);
  });

  test('uses any node and stops asking if it has no permission to look up the leader', async () => {
    for (const node of nodes) {
      node.unary.set('getCluster', () => {
        throw refusal(status.PERMISSION_DENIED, 'PERMISSION_DENIED');
      });
    }
    await client.submit('f', 'a');
    await new Promise((resolve) => setTimeout(resolve, 150)); // a further lookup would now be due
    await client.submit('f', 'b');
    expect(lookups()).toBe(1);
    expect(taken.map(([, text]) => text)).toEqual(['a', 'b']);
    expect(taken[0]![0]).toBe(taken[1]![0]);
  });

  test('keeps its node if the leader is unreachable, and repeats the lookup less and less often', async () => {
    nodes[2].kill();
    for (let i = 0; i < 40; i++) {
      await client.submit('f', `${i}`);
      await new Promise((resolve) => setTimeout(resolve, 20));
    }
    expect(new Set(taken.map(([at]) => at)).size).toBe(1);
    expect(taken).toHaveLength(40);
    // Each lookup queries two nodes, and the delay between lookups doubles each time.
    expect(lookups()).toBeLessThan(16);
  });

  test('limits the lookup to the timeout of the call', async () => {
    for (const node of nodes) node.unary.delete('getCluster');
    await expect(client.get('01KDVDNW00ABCDEFGHJKMNPQRS', { timeoutMs: 100 })).rejects.toMatchObject({
      reason: 'TIMED_OUT',
    });
    // The lookup used up the time limit, so `getJob` was not sent.
    expect(new Set(nodes.flatMap((node) => node.calls))).toEqual(new Set(['getCluster']));
  });

  test('follows it to another node after an election', async () => {
    await client.submit('f', '0');
    leader = 0;
    await until((at) => at === 0);
    expect(taken.every(([at], i) => at === (i === taken.length - 1 ? 0 : 2))).toBe(true);
    expect(taken.map(([, text]) => text)).toEqual(taken.map((_, i) => `${i}`));
  });

  test('switches to a new leader only after all pending submissions are answered, so that jobs keep their order', async () => {
    await client.submit('f', '0');
    leader = 0;
    silent = true;
    const open: Promise<unknown>[] = [];
    for (let asked = lookups(); lookups() === asked; ) {
      open.push(client.submit('f', `${open.length + 1}`));
      await new Promise((resolve) => setTimeout(resolve, 100));
    }
    open.push(client.submit('f', 'last'));
    await new Promise((resolve) => setTimeout(resolve, 100));
    expect(taken.every(([at]) => at === 2)).toBe(true);
    silent = false;
    for (const answer of withheld) answer();
    await Promise.all(open);
    expect(taken.at(-1)).toEqual([0, 'last']);
    expect(taken.map(([, text]) => text)).toEqual([
      '0',
      ...open.map((_, i) => `${i + 1}`).slice(0, -1),
      'last',
    ]);
  });

  test('uses another node when the leader fails, and then the next leader', async () => {
    await client.submit('f', '');
    leader = -1;
    nodes[2].kill();
    await until((at) => at !== 2);
    leader = 1 - taken.at(-1)![0];
    await until((at) => at === leader);
  });
});

test('a worker that prefers the leader opens its session there', async () => {
  const worker = new Worker({ endpoints: nodes.map((node) => node.address), order: 'leader' });
  worker.handle('f', () => {});
  const started = worker.start();
  const stream = await nodes[2].works.next();
  expect((await stream.frames.next()).hello).toBeDefined();
  stream.end();
  nodes[2].kill();
  await worker.stop({ timeoutMs: 0 });
  await started.catch(() => {});
});

test('a worker that the leader redirects goes to the given node, and does not return to the leader', async () => {
  const worker = new Worker({ endpoints: nodes.map((node) => node.address), order: 'leader' });
  worker.handle('f', () => {});
  const started = worker.start();
  const stream = await nodes[2].works.next();
  await stream.frames.next();
  stream.send(ServeFrame.fromPartial({ welcome: { sessionId: 1, secret: Buffer.alloc(16) } }));
  await started;
  stream.send(ServeFrame.fromPartial({ redirect: { endpoints: [nodes[1].address], reason: 'it stops' } }));
  const next = await nodes[1].works.next();
  expect((await next.frames.next()).hello).toBeDefined();
  expect(nodes[2].works.size).toBe(0);
  for (const node of nodes) node.kill();
  await worker.stop({ timeoutMs: 0 });
});
