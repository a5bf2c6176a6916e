/** Goal: for random errors, the signature of each group of failures selects exactly its jobs, in lists and in bulk changes. */
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import type { Client, FailureGroup } from '../../src/sdk/client/index.js';
import { SeededRandom } from '../simulator/random.js';
import { GrpcCaller } from '../support/grpc-caller.js';
import { RealCluster } from '../support/real-cluster.js';
import { gearmesh } from '../unit/tools/cli/context.js';

const CODES = ['Error', 'Error', 'Error', '=Error', 'Net::Error2', 'Error: status', 'HTTP4xx'];
const BEFORE = ['the API returned ', 'status code ', 'HTTP/1.1 ', 'status ', '', 'POST /x -> '];
const VALUES = ['503', '404', '302', '4xx', '50*', '*', '***', 'id7', 'a.com\u3000', ''];
const AFTER = ['', '', '', ' Bad Gateway', ' for 7', " it's 100% & more"];
const OTHERS = 'various other errors';

let cluster: RealCluster;
let client: Client;

beforeAll(async () => {
  cluster = await RealCluster.start({ nodes: 1 });
  client = cluster.client();
});

afterAll(async () => {
  await client.close();
  await cluster.remove();
});

async function failJobs(fn: string, random: SeededRandom, count: number, codes: string[]): Promise<void> {
  const caller = new GrpcCaller(cluster.node('n1').grpc);
  onTestFinished(() => caller.close());
  await client.submitMany(Array.from({ length: count }, () => ({ function: fn })));
  for (let left = count; left > 0; ) {
    const { assignments } = await caller.call<{ assignments: { jobId: string; leaseToken: string }[] }>(
      'WorkerService/LeaseJobs',
      { workerName: 'w', functions: [fn], maxJobs: 50, wait: '20s' },
    );
    left -= assignments.length;
    await Promise.all(
      assignments.map(({ jobId, leaseToken }) => {
        const message = [BEFORE, VALUES, AFTER].map((parts) => random.pick(parts)).join('');
        const error = { code: random.pick(codes), message };
        return caller.call('WorkerService/FailJob', { jobId, leaseToken, error, retryable: false });
      }),
    );
  }
}

async function cli<T>(...words: string[]): Promise<T> {
  const environment = { GEARMESH_ENDPOINT: cluster.endpoints.join() };
  const { code, out, err } = await gearmesh([...words, '--json'], { environment });
  expect(code, err).toBe(0);
  return JSON.parse(out) as T;
}

async function http<T>(path: string, query: Record<string, string>): Promise<T> {
  const url = `http://${cluster.node('n1').http}/v1/${path}?${new URLSearchParams(query)}`;
  return (await (await fetch(url)).json()) as T;
}

const sizes = (groups: readonly FailureGroup[]) =>
  new Map(groups.map(({ errorSignature, jobs }) => [errorSignature, jobs]));

it.each([
  { seed: 1, count: 120, codes: ['Error'], hasOthers: false },
  { seed: 2, count: 300, codes: CODES, hasOthers: true },
])('each group is selected exactly, with seed $seed', async ({ seed, count, codes, hasOthers }) => {
  const [fn, random] = [`f${seed}`, new SeededRandom(seed)];
  const read = async () => (await client.failures({ function: fn })).groups;
  await failJobs(fn, random, count, codes);
  // Room appears for signatures of which the group of other errors already has jobs.
  for (const { errorSignature } of (await read()).slice(-10))
    await client.deleteMany({ function: fn, errorSignature });
  await failJobs(fn, random, 30, codes);

  const groups = await read();
  const left = sizes(groups);
  expect(left.has(OTHERS)).toBe(hasOthers);
  type Listed = { groups: { error_signature: string }[] };
  for (const listed of [
    await cli<Listed>('jobs', 'failures', '--function', fn, '--limit', '1000'),
    await http<Listed>('failures', { function: fn }),
  ])
    expect(listed.groups.map((group) => group.error_signature)).toEqual([...left.keys()]);

  for (const { errorSignature: signature, jobs } of groups) {
    const filter = { function: fn, errorSignature: signature };
    const listed = await http<{ jobs: { error_signature: string }[] }>('jobs', {
      function: fn,
      signature,
      limit: '1000',
    });
    expect(listed.jobs, signature).toHaveLength(jobs);
    const isInGroup = (own: string): boolean => (signature === OTHERS ? !left.has(own) : own === signature);
    expect(listed.jobs.filter((job) => !isInGroup(job.error_signature))).toEqual([]);
    const flags = ['--function', fn, '--signature', signature, '--dry-run'];
    expect(await cli('jobs', 'retry', ...flags), signature).toMatchObject({ jobs });
    expect((await client.acknowledgeMany(filter)).changed, signature).toBe(jobs);
    if (signature === OTHERS) await expect(client.deleteMany(filter)).rejects.toThrow('at each node');
    const deletes = signature !== OTHERS && random.chance(500);
    const { changed } = await (deletes ? client.deleteMany(filter) : client.retryMany(filter));
    left.delete(signature);
    expect([changed, sizes(await read())], signature).toEqual([jobs, left]);
  }
});

it('an empty signature is rejected', async () => {
  await expect(client.deleteMany({ function: 'f1', errorSignature: '' })).rejects.toThrow(/has no value/);
  expect(await http('jobs', { signature: '' })).toMatchObject({ reason: 'INVALID_FIELD' });
});
