import { rmSync } from 'node:fs';
import { basename } from 'node:path';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import type { Client, SecurityOptions } from '../../src/sdk/client/index.js';
import { Worker } from '../../src/sdk/worker/index.js';
import type { TestCa, TestCertificate } from '../support/certificates.js';
import { gearmesh } from '../support/cli.js';
import { expectAllDone, startWorker } from '../support/jobs.js';
import { expectExplainedFailures, Load } from '../support/load.js';
import { parseMetrics } from '../support/prometheus.js';
import { refusal } from '../support/raw.js';
import type { RealCluster, RealNode } from '../support/real-cluster.js';
import { presents, SecureCluster } from '../support/secure-cluster.js';

const FUNCTION = 'reverse';
const RENEWALS = 3;
const WORKERS = 400;
/** Number of jobs that the cluster must accept after each step. */
const JOBS_BETWEEN = 10;
const WAIT = { timeout: 90_000, interval: 100 };
/**
 * A busy machine can suspend a process for longer than the default election timeout, which would change the term. The share
 * of the event loop that handshakes get is tested with a simulated clock, in unit/shared/tls/budget.test.ts.
 */
const FLAGS = ['--election-timeout-ms', '2000'];

let secure: SecureCluster;
let cluster: RealCluster;
/** The CA that issued the present certificates of the nodes, and the one that replaces it. Clients trust both. */
let ca: TestCa;
let nextCa: TestCa;
let tls: { readonly ca: string };
let asWorker: SecurityOptions;
let clients: Client[] = [];
let worker: Worker;
let load: Load;

async function metric(node: RealNode, name: string, listener: string): Promise<number> {
  const value = parseMetrics(await node.text('/metrics')).value(name, { listener });
  expect(value, name).toBeDefined();
  return value!;
}

async function connectedPeers(node: RealNode): Promise<number> {
  return parseMetrics(await node.text('/metrics')).total('gearmesh_peer_connected');
}

async function allConnected(): Promise<void> {
  await expect.poll(() => Promise.all(cluster.nodes.map(connectedPeers)), WAIT).toEqual([2, 2, 2]);
}

function terms(): Promise<number[]> {
  return Promise.all(cluster.nodes.map(async ({ name }) => (await cluster.info(name)).term));
}

/** Returns a function that returns what a node has logged since this call. */
function followLogs(): (node: RealNode) => string {
  const lengths = new Map(cluster.nodes.map((node) => [node, node.log().length]));
  return (node) => node.log().slice(lengths.get(node));
}

/** Gives every node a new certificate of `ca`, and waits until its ports present it. */
async function renewAll(): Promise<void> {
  for (const node of cluster.nodes) {
    const certificate = await ca.node(node.name);
    expect(await presents(node.grpc, certificate)).toBe(false);
    secure.install(node, certificate);
    node.signal('SIGHUP');
    for (const address of [node.grpc, node.http, node.gearman, node.peer]) {
      await expect.poll(() => presents(address, certificate), WAIT).toBe(true);
    }
  }
  await load.more(JOBS_BETWEEN);
}

/** Replaces the content of the CA file, and waits until all nodes use it. */
async function trustOnly(...authorities: TestCa[]): Promise<void> {
  const logOf = followLogs();
  secure.certificates.write(basename(secure.ca.certFile), authorities.map(({ cert }) => cert).join('\n'));
  for (const node of cluster.nodes) node.signal('SIGHUP');
  for (const node of cluster.nodes) await expect.poll(() => logOf(node), WAIT).toContain('tls.loaded');
}

function listQueuesWith({ cert, key }: TestCertificate): Promise<unknown> {
  const client = cluster.client({ as: { tls: { ...tls, cert, key } } });
  return client.queues.list().finally(() => client.close());
}

/** Goal: a cluster with TLS and access control survives its maintenance and its faults. Each test runs under load and loses no job. */
describe('a secure cluster under load', () => {
  beforeAll(async () => {
    secure = await SecureCluster.start({ flags: FLAGS });
    ({ cluster, ca } = secure);
    nextCa = await secure.certificates.ca('next');
    tls = { ca: `${ca.cert}\n${nextCa.cert}` };
    cluster.useCredentials({ tls, token: secure.adminToken });
    const token = await secure.token('shop', [{ role: 'submitter', function: FUNCTION }]);
    clients = cluster.nodes.map(({ name }) => cluster.client({ first: name, as: { tls, token } }));
    asWorker = { tls, token: await secure.token('reverser', [{ role: 'worker', function: FUNCTION }]) };
    worker = await startWorker(cluster, FUNCTION, asWorker);
  });
  beforeEach(async () => {
    await allConnected();
    load = new Load(clients, FUNCTION, 1, { pauseMs: 40 });
    await load.more(JOBS_BETWEEN);
  });
  afterEach(async ({ task }) => {
    if (task.result?.state === 'fail') console.error(cluster.logs());
    else await load.more(JOBS_BETWEEN);
    await load.stop();
    await expectExplainedFailures(cluster, load);
    await expectAllDone(cluster, load.acknowledged);
  });
  afterAll(async () => {
    try {
      await Promise.all([worker?.stop(), ...clients.map((client) => client.close())]);
      await cluster.agreedHash();
    } finally {
      await secure?.remove();
    }
  });

  it('presents renewed certificates after SIGHUP, and keeps its links and its leader', async () => {
    const before = await terms();
    const logOf = followLogs();
    for (let i = 0; i < RENEWALS; i++) await renewAll();
    expect(await terms()).toEqual(before);
    for (const node of cluster.nodes) expect(logOf(node)).not.toContain('peer.lost');
    expect(load.failures).toEqual([]);
  });

  it('replaces its CA, renews all links, and then rejects certificates of the old CA', async () => {
    await secure.grant('cert:monitor', [{ role: 'viewer' }]);
    const oldCertificate = await ca.client('monitor');
    await trustOnly(ca, nextCa);
    ca = nextCa;
    await renewAll();
    await listQueuesWith(oldCertificate);
    const logOf = followLogs();
    await trustOnly(ca);
    for (const node of cluster.nodes) {
      for (const { name } of cluster.nodes.filter((other) => other !== node)) {
        await expect.poll(() => logOf(node), WAIT).toMatch(new RegExp(`peer\\.connected.*\\b${name}\\b`));
      }
    }
    expect((await refusal(listQueuesWith(oldCertificate))).code).toBe('UNAUTHENTICATED');
    await listQueuesWith(await ca.client('monitor'));
    expect(load.failures).toEqual([]);
  });

  it('continues when the leader is killed', async () => {
    const leader = await cluster.leader();
    const { term } = await cluster.info(leader.name);
    await leader.end('SIGKILL');
    try {
      for (const { name } of cluster.nodes.filter((node) => node !== leader)) {
        const elected = async (): Promise<boolean> => {
          const info = await cluster.info(name);
          return info.term > term && ![leader.name, ''].includes(info.leader);
        };
        await expect.poll(elected, { ...WAIT, message: `${name} has a new leader` }).toBe(true);
      }
      // Each client, also that of the killed node, gets the result of a job while that node is down.
      for (const client of clients) {
        const result = await client.run(FUNCTION, 'abc', { timeoutMs: WAIT.timeout }).result;
        expect(await result.text()).toBe('cba');
      }
    } finally {
      leader.start();
    }
    await cluster.ready();
  });

  it(`keeps its leader while ${WORKERS} workers connect to it at once, and opens a session for each`, async () => {
    const leader = await cluster.leader();
    const before = await terms();
    const handshakes = (): Promise<number> => metric(leader, 'gearmesh_tls_handshakes_total', 'grpc');
    const earlier = await handshakes();
    const workers = Array.from({ length: WORKERS }, () =>
      new Worker({ ...asWorker, endpoints: leader.grpc })
        .handle(FUNCTION, () => 'done')
        // A worker reports an error after it has waited for some seconds, and continues to connect.
        .on('error', () => {}),
    );
    const begin = performance.now();
    let sessions = 0;
    const started = Promise.allSettled(workers.map((one) => one.start().then(() => sessions++)));
    try {
      await expect.poll(() => sessions, WAIT).toBe(WORKERS);
      const ms = performance.now() - begin;
      const count = (await handshakes()) - earlier;
      console.log(`${WORKERS} sessions after ${ms.toFixed(0)} ms and ${count} handshakes`);
      expect(count).toBeGreaterThanOrEqual(WORKERS);
      expect(await terms()).toEqual(before);
    } finally {
      await Promise.all([started, ...workers.map((one) => one.stop())]);
    }
  });

  it.each([
    {
      kind: 'a certificate of a foreign CA',
      issue: async () => (await secure.certificates.ca('foreign')).node('n2'),
      problem: /no CA in \S+ issued the certificate/,
    },
    {
      kind: 'a client certificate',
      issue: () => ca.client('n2'),
      problem: /usage|belongs to a client|not valid for/,
    },
  ])(
    'does not connect to a node with $kind until the certificate is replaced',
    async ({ issue, problem }) => {
      // n2 opens one of its links and accepts the other, so both directions are checked.
      const node = cluster.node('n2');
      const others = cluster.nodes.filter((other) => other !== node);
      await node.end('SIGTERM');
      secure.install(node, await issue());
      const logOf = followLogs();
      node.start();
      for (const other of others) await expect.poll(() => logOf(other), WAIT).toMatch(problem);
      await load.more(JOBS_BETWEEN);
      expect(await Promise.all(others.map(connectedPeers))).toEqual([1, 1]);
      expect(logOf(node)).not.toContain('peer.connected');
      await expect.poll(() => node.probe('/readyz'), WAIT).toBe(503);
      secure.install(node, await ca.node(node.name));
      node.signal('SIGHUP');
      await node.ready();
    },
  );

  it('replaces a node that lost its disk, and the new node knows the tokens', async () => {
    const node = (await cluster.followers())[0]!;
    await node.end('SIGKILL');
    rmSync(node.directory, { recursive: true });
    const from = node.log().length;
    node.start();
    await node.logged(['waiting to be added'], from);
    const flags = ['--endpoint', (await cluster.leader()).grpc, ...secure.adminFlags];
    const { code, stderr } = await gearmesh(['cluster', 'replace', node.name, ...flags]);
    expect(code, stderr).toBe(0);
    await node.ready();
    const client = cluster.client({ only: node.name, as: asWorker });
    const caller = await client.access.whoAmI().finally(() => client.close());
    expect(caller).toMatchObject({ principal: 'token:reverser', mode: 'enforce' });
  });
});
