import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { type Client, defineJob } from '../../src/sdk/client/index.js';
import { Worker } from '../../src/sdk/worker/index.js';
import { RawGearman } from '../support/gearman.js';
import { RealCluster } from '../support/real-cluster.js';
import { SecureCluster } from '../support/secure-cluster.js';
import { gearmesh } from '../unit/tools/cli/context.js';

const MIB = 2 ** 20;
const POLL = { timeout: 30_000 };
const reached = (namespace: string, kind: string) => ({
  reason: 'LIMIT_REACHED',
  message: expect.stringContaining(`the quota of the namespace ${namespace} on ${kind}`),
  metadata: { limit: `quota.${kind}`, namespace },
});

function closing(client: Client): Client {
  onTestFinished(() => client.close());
  return client;
}

function stopping(worker: Worker): Worker {
  onTestFinished(async () => void (await worker.stop({ timeoutMs: 0 })));
  return worker.on('error', () => {});
}

describe('an open cluster', () => {
  let cluster: RealCluster;
  const http = (path: string, body?: Buffer) =>
    fetch(`http://${cluster.node('n1').http}${path}`, { method: 'POST', ...(body && { body }) });

  beforeAll(async () => {
    cluster = await RealCluster.start({ nodes: 1, flags: ['--snapshot-log-bytes', '1MiB'] });
  });
  afterAll(() => cluster.remove());

  it.each([
    ['jobs', 1, Buffer.from('small')],
    ['functions', 1, Buffer.from('small')],
    ['bytes', MIB, Buffer.alloc(MIB)],
  ] as const)('rejects a job above the quota on %s at each edge', async (kind, max, payload) => {
    const client = closing(cluster.client());
    const gearman = await RawGearman.open(cluster.node('n1').gearman);
    onTestFinished(() => gearman.end());
    await client.namespaces.limit('default', { jobs: 0, functions: 0, bytes: 0, [kind]: max });
    await client.submit('first', 'fills the quota');
    const named = `the quota of the namespace default on ${kind} (${max}) is reached`;

    await expect(client.submit('second', payload)).rejects.toMatchObject(reached('default', kind));
    const response = await http('/v1/submit/second', payload);
    expect([response.status, await response.text()]).toEqual([429, expect.stringContaining(named)]);
    const refusal = await gearman.send('SUBMIT_JOB_BG', 'second', '', payload).expect('ERROR');
    expect(refusal).toMatch(/^QUEUE_ERROR/);
    expect(refusal).toContain(named);
  });

  it('fails the attempt of a parent whose children do not fit, and continues it with more room', async () => {
    const client = closing(cluster.client({ namespace: 'steps' }));
    const [parent, child] = [defineJob<number[], number[]>('parent'), defineJob<number, number>('child')];
    await client.namespaces.limit('steps', { jobs: 1 });
    await stopping(new Worker({ endpoints: cluster.endpoints, namespace: 'steps', printFailures: false }))
      .handle(child, ({ input }) => 2 * input)
      .durable(parent, ({ input }, step) => step.map('double', child, input))
      .start();
    const run = client.run(parent, [1, 2], { retry: { maxAttempts: 99 } });
    for await (const event of run) {
      if (event.type !== 'attempt-failed') continue;
      expect(event.error.message).toContain('the quota of the namespace steps on jobs');
      await client.namespaces.limit('steps', { jobs: 3 });
    }
    expect(await run.result).toEqual([2, 4]);
    expect((await client.namespaces.list()).find(({ name }) => name === 'steps')!.quota.jobs).toBe(3);
  });

  it('tells a worker that its functions or its result exceed a quota', async () => {
    const client = closing(cluster.client({ namespace: 'work' }));
    await client.namespaces.limit('work', { functions: 1, bytes: MIB });
    const worker = stopping(new Worker({ endpoints: cluster.endpoints, namespace: 'work' }));
    await expect(
      worker
        .handle('a', () => {})
        .handle('b', () => {})
        .start(),
    ).rejects.toThrow('the quota of the namespace work on functions');
    const { jobId } = await client.submit('a', '');
    const { headers } = await http('/v1/lease?namespace=work&function=a');
    const response = await http(
      `/v1/jobs/${jobId}/done?namespace=work&lease=${headers.get('gearmesh-lease')}`,
      Buffer.alloc(MIB + 1),
    );
    expect([response.status, await response.text()]).toEqual([
      429,
      expect.stringContaining('namespace work on bytes'),
    ]);
  });

  it('keeps quotas, use and held jobs through a restart from a snapshot', async () => {
    const client = closing(cluster.client({ namespace: 'ml' }));
    const node = cluster.node('n1');
    const cli = async (...args: string[]) => (await gearmesh([...args, '--endpoint', node.grpc])).out;
    const from = node.log().length;
    await cli('namespaces', 'limit', 'ml', '--jobs', '12', '--bytes', '20GiB', '--running', '1');
    await client.submit('large', Buffer.alloc(MIB));
    expect((await http('/v1/lease?namespace=ml&function=large&for=1h')).status).toBe(200);
    const { jobId } = await client.submit('small', 'x');
    for (let i = 0; i < 10; i++) await client.submit('small', Buffer.alloc(200_000));
    await node.logged(['snapshot.taken'], from);
    const before = await client.namespaces.list();

    await node.end('SIGKILL');
    await cluster.launch();
    expect(await client.namespaces.list()).toEqual(before);
    expect(await cli('namespaces', 'list')).toMatch(/^ml +12 of 12 +2.9 MiB of 20 GiB +2 +1 of 1$/m);
    expect(await cli('jobs', 'explain', jobId, '--namespace', 'ml')).toContain('its quota of 1 running job');
    await expect(client.submit('small', 'x')).rejects.toMatchObject(reached('ml', 'jobs'));
    expect(await node.text('/metrics')).toContain(
      'gearmesh_namespace_quota{namespace="ml",kind="jobs"} 12\n',
    );
  });

  it.each([
    ['ml', { bytes: 1.5 }, 'bytes: expected a whole number'],
    ['ml', { bytes: 2 ** 51 }, 'bytes: '],
    ['ml', { jobs: -1 }, 'jobs: expected a whole number'],
    ['ml', { workers: 1 }, 'workers'],
    ['ml-*', { jobs: 1 }, 'namespace: must name one namespace'],
  ])('rejects the quota %s %j', async (namespace, changes, text) => {
    await expect(closing(cluster.client()).namespaces.limit(namespace, changes as object)).rejects.toThrow(
      text,
    );
  });
});

describe('a cluster with access control', () => {
  let secure: SecureCluster;
  const member = async (namespace: string, ...roles: ('submitter' | 'operator' | 'worker')[]) => ({
    tls: secure.tls,
    token: await secure.token(
      [namespace, ...roles].join('-'),
      roles.map((role) => ({ role, namespace, function: '*' })),
    ),
  });

  beforeAll(async () => {
    secure = await SecureCluster.start({ nodes: 1 });
  });
  afterAll(() => secure.remove());

  it('shows a team only its own quota, lets only an administrator change it, and audits that', async () => {
    const admin = closing(secure.cluster.client());
    const team = closing(secure.cluster.client({ as: await member('shop', 'operator') }));
    for (const namespace of ['shop', 'mail']) await admin.namespaces.limit(namespace, { jobs: 7 });
    await expect(team.namespaces.limit('shop', { jobs: 0 })).rejects.toMatchObject({
      reason: 'PERMISSION_DENIED',
    });
    expect(await team.namespaces.list()).toMatchObject([{ name: 'shop', quota: { jobs: 7 } }]);
    const { out } = await gearmesh([
      'access',
      'audit',
      '--endpoint',
      secure.cluster.endpoints[0]!,
      ...secure.adminFlags,
    ]);
    expect(out).toMatch(/quota\.set.*shop/);
  });

  it('bounds the uploads of a team that no job has taken, but not those of its workers or of other teams', async () => {
    const admin = closing(secure.cluster.client());
    const flooder = closing(secure.cluster.client({ namespace: 'ml', as: await member('ml', 'submitter') }));
    const other = closing(secure.cluster.client({ namespace: 'web', as: await member('web', 'submitter') }));
    await admin.namespaces.limit('ml', { jobs: 1, bytes: 2 * MIB });
    const { jobId } = await flooder.submit('train', '');
    const large = Buffer.alloc(MIB);
    for (const kind of ['jobs', 'jobs', 'bytes'])
      await expect(flooder.submit('train', large)).rejects.toMatchObject(reached('ml', kind));
    await other.submit('page', large);

    const options = {
      endpoints: secure.cluster.endpoints,
      namespace: 'ml',
      ...(await member('ml', 'worker')),
    };
    await stopping(new Worker(options))
      .handle('train', () => large)
      .start();
    await expect.poll(async () => (await flooder.get(jobId)).state, POLL).toBe('succeeded');
  });
});
