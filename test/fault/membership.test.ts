import { randomBytes } from 'node:crypto';
import { readdirSync, rmSync, writeFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { Client } from '../../src/sdk/client/index.js';
import type { Worker } from '../../src/sdk/worker/index.js';
import { gearmesh } from '../support/cli.js';
import { expectAllDone, startWorker } from '../support/jobs.js';
import { Load } from '../support/load.js';
import { freePorts } from '../support/ports.js';
import { type RealCluster, type RealNode, until, WAIT_MS } from '../support/real-cluster.js';
import { SecureCluster } from '../support/secure-cluster.js';

/** The steps of docs/operating/membership.md, with TLS, while clients submit jobs and a worker runs them. */
describe('a cluster whose members change under load', () => {
  const large = randomBytes(700_000);
  const secureFlags = new Map<string, readonly string[]>();
  let secure: SecureCluster;
  let cluster: RealCluster;
  let client: Client;
  let worker: Worker;
  let load: Load;
  let largeId: string;

  /** Runs `gearmesh cluster …` against one node. */
  const command = (through: string, ...args: string[]) =>
    gearmesh(['cluster', ...args, '--endpoint', cluster.node(through).grpc, ...secure.adminFlags]);
  const succeeds = async (through: string, ...args: string[]): Promise<string> => {
    const { code, stdout, stderr } = await command(through, ...args);
    expect(code, `${stderr}\n${cluster.logs()}`).toBe(0);
    await load.more(20);
    return stdout + stderr;
  };
  const start = (name: string, ...flags: string[]): RealNode => {
    const node = cluster.node(name);
    node.flags = [...secureFlags.get(name)!, ...flags];
    node.start();
    return node;
  };
  const peers = (...names: string[]): string[] => [
    '--peers',
    names.map((name) => `${name}=${cluster.node(name).peer}`).join(','),
  ];
  /** Waits until all members serve, and returns them. A learner has the suffix `?`. */
  const members = async (through: string): Promise<string> => {
    await until(WAIT_MS, async () =>
      (await cluster.info(through)).nodes.every((node) => node.condition === 'serving'),
    ).catch(async () => expect.fail(`${JSON.stringify(await cluster.info(through))}\n${cluster.logs()}`));
    const { nodes } = await cluster.info(through);
    return nodes.map(({ name, role }) => (role === 'learner' ? `${name}?` : name)).join(' ');
  };
  /** Starts a node with a peer address on another host, for which it gets a new certificate. */
  const startAt = async (name: string, host: string, ...flags: string[]): Promise<string> => {
    const address = `${host}:${(await freePorts(1))[0]}`;
    const own = await secure.ca.node(`${name}-peer`, { hosts: [host] });
    start(
      name,
      '--listen-peer',
      address,
      '--tls-peer-cert',
      own.certFile,
      '--tls-peer-key',
      own.keyFile,
      ...flags,
    );
    return address;
  };

  beforeAll(async () => {
    secure = await SecureCluster.prepare({ nodes: 5 });
    ({ cluster } = secure);
    for (const node of cluster.nodes) secureFlags.set(node.name, node.flags);
    await start('n1', ...peers('n1')).ready();
    client = cluster.client({ first: 'n1', timeoutMs: 60_000 });
    ({ jobId: largeId } = await client.submit('waits', large));
    worker = await startWorker(cluster, 'reverse');
    load = new Load([client], 'reverse', 2, { pauseMs: 25 });
  });

  afterAll(async () => {
    await load?.stop();
    await worker?.stop();
    await client?.close();
    await secure?.remove();
  });

  it('grows from one node to three', async () => {
    const joiners = ['n2', 'n3'].map((name) => start(name, '--join', ...peers('n1')));
    await joiners[0]!.logged(['gearmesh cluster add n2']);
    expect((await command('n1', 'status')).stdout).toContain(
      `n2 at ${joiners[0]!.peer} asks to join: gearmesh cluster add n2`,
    );
    expect(await members('n1')).toBe('n1');
    expect(await command('n1', 'add', 'n2', 'n3')).toMatchObject({
      code: 7,
      stderr: expect.stringContaining(`restart it with ${peers('n1', 'n2', 'n3').join(' ')}`),
    });
    expect(await members('n1')).toBe('n1');
    await cluster.node('n1').end('SIGTERM');
    await start('n1', ...peers('n1', 'n2', 'n3')).ready();
    // The first endpoint is a node that cannot answer yet.
    await succeeds('n1', 'add', 'n2', 'n3', '--endpoint', joiners[0]!.grpc);
    expect(await members('n2')).toBe('n1 n2 n3');
  });

  it('lets no member run without peers', async () => {
    await cluster.node('n3').end('SIGTERM');
    expect(await start('n3', ...peers('n3')).exited()).toBe(1);
    expect(cluster.node('n3').log()).toContain('would found a second cluster');
    await start('n3', '--join', ...peers('n1')).ready();
  });

  it('keeps a fourth node as a learner, and gives it a vote with the fifth', async () => {
    start('n4', '--join', ...peers('n2'));
    expect(await succeeds('n3', 'add', 'n4')).toContain('no vote for n4');
    expect(await members('n4')).toBe('n1 n2 n3 n4?');
    start('n5', ...peers('n1', 'n2', 'n3', 'n4', 'n5'));
    await succeeds('n4', 'add', 'n5');
    expect(await members('n5')).toBe('n1 n2 n3 n4 n5');
    expect(await cluster.node('n5').text('/metrics')).toMatch(/^gearmesh_losses_tolerated\S* 2$/m);
  });

  it('refuses a removal that would leave no majority, and an unknown name', async () => {
    await cluster.node('n2').end('SIGKILL');
    const refused = await command('n1', 'remove', 'n3', 'n4', 'n5');
    expect([refused.code, refused.stderr]).toEqual([
      7,
      expect.stringContaining('n1, n2 would have no majority'),
    ]);
    expect((await command('n1', 'remove', 'n9')).code).toBe(3);
  });

  it('removes the leader through itself, while a member is down that then knows only one of the others', async () => {
    await succeeds('n1', 'transfer', 'n5');
    await succeeds('n5', 'remove', 'n4', 'n5');
    expect(await cluster.node('n5').exited()).toBe(0);
    await cluster.node('n4').logged(['node.removed']);
    expect(await cluster.node('n4').probe('/readyz')).toBe(503);
    expect(await cluster.node('n4').probe('/livez')).toBe(200);
    start('n2', '--join', ...peers('n1'));
    expect(await members('n1')).toBe('n1 n2 n3');
  });

  it('lets a removed node exit again, or with --join ask to join with an empty disk', async () => {
    cluster.node('n5').start();
    expect(await cluster.node('n5').exited()).toBe(0);
    const node = cluster.node('n4');
    expect(await node.end('SIGTERM')).toBe(0);
    writeFileSync(`${node.directory}/blobs/${'0'.repeat(32)}`, 'payload');
    node.start();
    await node.logged(['node.rejoining']);
    expect(readdirSync(`${node.directory}/blobs`)).toEqual([]);
    const [folder] = readdirSync(node.directory).filter((name) => name.startsWith('removed-'));
    await succeeds('n1', 'add', 'n4');
    expect(readdirSync(`${node.directory}/${folder}/wal`)).toEqual([]);
    await succeeds('n1', 'promote', 'n4');
    expect(await members('n1')).toBe('n1 n2 n3 n4');
  });

  it('removes a dead node', async () => {
    await cluster.node('n1').end('SIGKILL');
    await succeeds('n2', 'remove', 'n1');
    expect(await members('n2')).toBe('n2 n3 n4');
  });

  it('moves a node with its disk to another address, only on request', async () => {
    await cluster.node('n4').end('SIGTERM');
    const address = await startAt('n4', '127.0.0.2', '--join', ...peers('n2'));
    await until(WAIT_MS, async () => (await cluster.info('n2')).joining.length === 1);
    expect((await cluster.info('n2')).nodes[2]).toMatchObject({ condition: 'unreachable' });
    expect(await succeeds('n2', 'replace', 'n4')).toContain(`n4 moves to ${address}`);
    expect(await members('n3')).toBe('n2 n3 n4');
  });

  it('replaces a node at another address, although another node still lists the old one', async () => {
    await cluster.node('n2').end('SIGTERM');
    await start('n2', ...peers('n2', 'n3', 'n4')).ready();
    await cluster.node('n3').end('SIGKILL');
    rmSync(cluster.node('n3').directory, { recursive: true });
    await startAt('n3', '127.0.0.3', '--join', ...peers('n2'));
    await until(WAIT_MS, async () => (await cluster.info('n2')).joining.length === 1);
    await succeeds('n2', 'replace', 'n3');
    expect(await members('n2')).toBe('n2 n3 n4');
  });

  it('has returned no error to a client, and has lost no job', async () => {
    await load.stop();
    expect(load.failures).toEqual([]);
    await client.cancel(largeId);
    await expectAllDone(cluster, load.acknowledged);
    await cluster.agreedHash();
    for (const node of cluster.nodes.filter(({ running }) => running)) {
      expect(await node.text('/metrics')).toMatch(/^gearmesh_blobs_missing\S* 0$/m);
    }
  });
});
