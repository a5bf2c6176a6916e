import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import * as wire from '../../proto/gen/gearmesh/v1/worker.js';
import type { Client } from '../../src/sdk/client/index.js';
import { PlainHttp } from '../support/plain-http.js';
import { rawCall } from '../support/raw.js';
import { RealCluster, type RealNode, until, WAIT_MS } from '../support/real-cluster.js';

/** Goal: a worker without a stream needs one call and one entry for each job, and is counted like any other worker. */
const { WorkerServiceService: service } = wire;

let cluster: RealCluster;
let client: Client;
beforeAll(async () => {
  cluster = await RealCluster.start({ nodes: 3 });
  client = cluster.client();
});
afterAll(async () => {
  await client.close();
  await cluster.remove();
});

interface Held {
  readonly jobId: string;
  readonly leaseToken: number;
}
type Kind = 'done' | 'fail' | 'snooze';

const http = (node: RealNode) => new PlainHttp(`http://${node.http}`);
const pollOf = (fn: string, requestId: string, seconds = 0) =>
  wire.LeaseJobsRequest.create({ workerName: 'w', functions: [fn], requestId, wait: { seconds } });
const take = async (node: RealNode, fn: string, once: string, seconds = 0): Promise<Held | undefined> =>
  (await rawCall(node.grpc, service.leaseJobs, pollOf(fn, once, seconds), WAIT_MS))[0]!.assignments[0];

/** Each sends an outcome with a request for the next job. Rejects with a text that has the reason. */
const EDGES = {
  async grpc(node: RealNode, kind: Kind, { jobId, leaseToken }: Held, fn: string, once: string) {
    const fields = { jobId, leaseToken, next: pollOf(fn, once, 300) };
    const send = {
      done: () => rawCall(node.grpc, service.completeJob, wire.CompleteJobRequest.create(fields), WAIT_MS),
      fail: () => {
        const request = wire.FailJobRequest.create({ ...fields, error: { code: 'NO' } });
        return rawCall(node.grpc, service.failJob, request, WAIT_MS);
      },
      snooze: () => {
        const request = wire.SnoozeJobRequest.create({ ...fields, delay: { seconds: 3_600 } });
        return rawCall(node.grpc, service.snoozeJob, request, WAIT_MS);
      },
    };
    const job = (await send[kind]())[0]!.next?.assignments[0];
    return job && { jobId: job.jobId, leaseToken: job.leaseToken };
  },
  async http(node: RealNode, kind: Kind, { jobId, leaseToken }: Held, fn: string, once: string) {
    const more = { done: '', fail: '&retry=false', snooze: '&after=1h' }[kind];
    const query = `lease=${leaseToken}&next=${fn}&once=${once}&worker=w${more}`;
    const { status, headers, json } = await http(node).call(`POST jobs/${jobId}/${kind}?${query}`);
    if (status >= 400) throw new Error(JSON.stringify(json));
    if (status === 204) return undefined;
    return { jobId: String(headers['gearmesh-job']), leaseToken: Number(headers['gearmesh-lease']) };
  },
};

async function submit(fn: string, count: number): Promise<string[]> {
  const ids: string[] = [];
  while (ids.length < count) ids.push((await client.submit(fn, '')).jobId);
  return ids;
}

describe.each(['grpc', 'http'] as const)('over %s', (edge) => {
  const send = EDGES[edge];

  it('each outcome shares its entry with the next lease, and a repetition at any node returns the same job', async () => {
    const fn = `${edge}-all`;
    const ids = await submit(fn, 4);
    let held = (await take(cluster.nodes[0]!, fn, fn))!;
    const ends = { done: 'succeeded', fail: 'failed', snooze: 'scheduled' };
    for (const [i, kind] of (['done', 'fail', 'snooze'] as const).entries()) {
      const next = (await send(cluster.nodes[0]!, kind, held, fn, `${fn}-${i}`))!;
      expect(next.jobId).toBe(ids[i + 1]);
      for (const node of cluster.nodes) expect(await send(node, kind, held, fn, `${fn}-${i}`)).toEqual(next);
      const [ended, begun] = [await client.get(held.jobId), await client.get(next.jobId)];
      expect([ended.state, begun.state, begun.attempt]).toEqual([ends[kind], 'running', 1]);
      expect(begun.revision).toBe(ended.revision);
      held = next;
    }
    expect(await send(cluster.nodes[1]!, 'done', held, fn, `${fn}-last`)).toBeUndefined();
    expect((await client.get(held.jobId)).state).toBe('succeeded');
  });

  it('a rejected call applies neither part', async () => {
    const fn = `${edge}-rejected`;
    const [first, second] = await submit(fn, 2);
    const [node] = cluster.nodes;
    const held = (await take(node!, fn, fn))!;
    await expect(send(node!, 'done', held, '', 'a')).rejects.toThrow(/next/);
    await expect(send(node!, 'done', { ...held, leaseToken: 2 ** 40 }, fn, 'b')).rejects.toThrow(/lease/);
    const states = [(await client.get(first!)).state, (await client.get(second!)).state];
    expect(states).toEqual(['running', 'queued']);
  });

  it('the outcome frees the slot that the next job needs', async () => {
    const fn = `${edge}-limited`;
    const ids = await submit(fn, 2);
    await client.queues.limit(fn, { all: { running: 1 } });
    const held = (await take(cluster.nodes[2]!, fn, fn))!;
    expect((await send(cluster.nodes[2]!, 'done', held, fn, `${fn}-next`))?.jobId).toBe(ids[1]);
  });
});

it('keeps the order of functions and the terms of the lease, and rejects the options of a request without `next`', async () => {
  const [, older] = await submit('low', 2);
  const [newer] = await submit('high', 1);
  const api = http(cluster.nodes[0]!);
  let answer = await api.call('POST lease?function=low&wait=30s&worker=first&for=1h');
  const done = (more: string) =>
    api.call(
      `POST jobs/${answer.headers['gearmesh-job']}/done?lease=${answer.headers['gearmesh-lease']}&${more}`,
    );
  expect((await done('once=x')).status).toBe(400);
  for (const id of [newer, older, undefined]) {
    answer = await done('next=high&next=low&ordered=true');
    expect(answer.headers['gearmesh-job']).toBe(id);
    if (id === undefined) break;
    expect(Number(answer.headers['gearmesh-remaining-ms'])).toBeGreaterThan(1_800_000);
    expect((await client.get(id)).attempts.at(-1)!.worker).toBe('first');
  }
});

it('a job that the worker does not need returns to its place', async () => {
  const ids = await submit('place', 2);
  const api = http(cluster.nodes[0]!);
  for (const [reason, id] of [
    ['KEEP_PLACE', ids[0]],
    ['NOT_STARTED', ids[0]],
    ['', ids[1]],
  ]) {
    const { headers } = await api.call('POST lease?function=place&wait=30s');
    expect([headers['gearmesh-job'], headers['gearmesh-attempt']]).toEqual([id, '1']);
    await api.call(`POST jobs/${id}/release?lease=${headers['gearmesh-lease']}`, reason);
  }
});

it('a waiting call returns when the cluster has given up its node, instead of missing jobs', async () => {
  const [node, other] = await cluster.followers();
  const waiting = take(node!, 'frozen', 'frozen', 300);
  const credits = async () => (await http(other!).call('GET queues/frozen')).json.credits;
  await until(WAIT_MS, async () => (await credits()) === 1);
  const leader = await cluster.leader();
  const from = leader.log().length;
  node!.signal('SIGSTOP');
  // The credit ends earlier, but comes back if the node continues before this event.
  await until(WAIT_MS, () => new RegExp(`member\\.down.*\\b${node!.name}\\b`).test(leader.log().slice(from)));
  node!.signal('SIGCONT');
  // The node may also find itself sick, and reject the call.
  expect([undefined, 'UNAVAILABLE']).toContain(await waiting.catch(({ code }) => code));
  await cluster.ready();
});

it('all nodes count a worker that is busy or sleeps, and stop counting it', { tags: 'long' }, async () => {
  await client.submit('counted', '');
  const counts = async (expected: number) => {
    const line = `gearmesh_queue_workers{namespace="default",function="counted"} ${expected}\n`;
    for (const node of cluster.nodes)
      await until(WAIT_MS, async () => (await node.text('/metrics')).includes(line));
  };
  await counts(0);
  const poll = (node: RealNode, name: string) =>
    http(node).call(`POST lease?function=counted&ordered=true&worker=${name}`);
  expect((await poll(cluster.nodes[0]!, 'busy')).status).toBe(200);
  for (const node of cluster.nodes) expect((await poll(node, 'sleeping')).status).toBe(204);
  await counts(2);
  await counts(1);
});
