import { once } from 'node:events';
import { connect as connectHttp2 } from 'node:http2';
import { Agent, get } from 'node:https';
import { connect, type Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, describe, expect, it, onTestFinished } from 'vitest';
import { FitnessServiceService } from '../../proto/gen/gearmesh/v1/fitness.js';
import { cliError } from '../../src/tools/cli/cluster/cluster-client.js';
import { examine } from '../../src/tools/cli/cluster/examine.js';
import { httpGet } from '../support/http-get.js';
import { PlainHttp } from '../support/plain-http.js';
import { RealCluster, until, WAIT_MS } from '../support/real-cluster.js';
import { SecureCluster } from '../support/secure-cluster.js';

const FILES_MAX = 256;
const LOW_LIMIT = { nodes: 1, wrap: () => ['bash', '-c', `ulimit -n ${FILES_MAX}; exec "$@"`, 'bash'] };
/** Connections that one port may have: the half that is not reserved, without the guaranteed shares of the two other ports. */
const CEILING = 96;
const MIB = 2 ** 20;

/**
 * Goal: if a client opens connections and never closes them, other clients may be refused, but the node can still open
 * its own files (docs/operating/sizes.md).
 */
describe('a node with a low limit of open files', () => {
  let cluster: RealCluster;
  const leaked: Socket[] = [];

  afterEach(async () => {
    for (const socket of leaked.splice(0)) socket.destroy();
    await cluster.remove();
  });

  it('keeps writing log and snapshots while connections leak at the Gearman, peer and gRPC ports', async () => {
    cluster = await RealCluster.start({
      ...LOW_LIMIT,
      flags: [
        '--segment-bytes',
        String(4 * MIB),
        '--snapshot-log-bytes',
        String(4 * MIB),
        '--keep-log-bytes',
        '0',
      ],
    });
    const [node] = cluster.nodes;
    const client = cluster.client();
    const submit = () => client.submit('f', Buffer.alloc(50_000));
    await submit();
    for (const address of [node!.gearman, node!.peer, node!.grpc]) {
      const [host, port] = address.split(':') as [string, string];
      const sockets = Array.from({ length: FILES_MAX }, () =>
        connect(Number(port), host).on('error', () => {}),
      );
      leaked.push(...sockets);
      // Refused connections are accepted first and then closed.
      await Promise.all(
        sockets.map((socket) => Promise.race([once(socket, 'connect'), once(socket, 'close')])),
      );
    }
    await node!.logged(['refused connections of clients: too many open files', '"listener":"gearman"']);
    expect(node!.openFiles()).toBeLessThan(FILES_MAX - 32);
    for (let i = 0; i < 20; i++) await Promise.all(Array.from({ length: 10 }, submit));
    await node!.logged(['snapshot.taken']);
    expect(node!.running).toBe(true);
    expect(await node!.text('/metrics')).toMatch(
      /gearmesh_connections_refused_total\{listener="gearman"\} [1-9]/,
    );
    await client.close();
  });

  it('answers probes and scrapes while waiting calls fill its HTTP port, and gives their places away when they are idle', {
    tags: 'long',
  }, async () => {
    const secure = await SecureCluster.start(LOW_LIMIT);
    cluster = secure.cluster;
    const node = cluster.nodes[0]!;
    const client = cluster.client();
    const agent = new Agent({ keepAlive: true });
    onTestFinished(() => agent.destroy());
    const options = { ...secure.tls, token: secure.adminToken };
    const workers = new PlainHttp(`https://${node.http}`, { ...options, agent });
    const web = () => new PlainHttp(`https://${node.http}`, options).call('POST submit/other');
    const polls: Promise<unknown>[] = [];
    const poll = (): number => polls.push(workers.call('POST lease?function=f&wait=290s'));
    while (polls.length < CEILING - 8) {
      for (let i = 0; i < 8; i++) poll();
      await until(WAIT_MS, async () =>
        (await node.text('/metrics')).includes(`gearmesh_sessions ${polls.length}\n`),
      );
    }
    // A connection that has just ended may still have a place, so the last polls are added until the port stays full.
    await until(WAIT_MS, async () => {
      poll();
      return (await node.text('/metrics')).includes(`gearmesh_sessions ${CEILING}\n`);
    });

    // This connection is beyond the limit, so it can give no place to a call, however long it is idle.
    const scraper = new Agent({ keepAlive: true });
    onTestFinished(() => scraper.destroy());
    await once(
      get(`https://${node.http}/livez`, { ...secure.tls, agent: scraper }, (answer) => answer.resume()),
      'close',
    );
    await sleep(1_100);
    expect(await web()).toMatchObject({ status: 429, body: expect.stringContaining('limit of connections') });
    expect(await node.probe('/livez')).toBe(200);
    expect((await httpGet(node.http, '/readyz', node.credentials)).status).toBe(200);
    expect(await node.text('/metrics')).toMatch(
      /gearmesh_connections_refused_total\{listener="http"\} [1-9]/,
    );
    const connection = { ...node.credentials, endpoints: [node.grpc] };
    const findings = await examine({
      connection,
      timeoutMs: WAIT_MS,
      signal: new AbortController().signal,
      explain: cliError,
    });
    expect(findings.filter(({ check }) => check === 'connections')).toMatchObject([
      {
        status: 'warning',
        text: expect.stringContaining(`the http port refused connections at its limit of ${CEILING},`),
        action: expect.stringContaining('ulimit -Hn'),
      },
    ]);

    await Promise.all(polls.map(() => client.submit('f', '')));
    await Promise.all(polls);
    await until(WAIT_MS, async () => (await web()).status === 201);
    await client.close();
  });

  it('closes idle gRPC connections for new ones, and keeps those with a call', { tags: 'long' }, async () => {
    cluster = await RealCluster.start({ ...LOW_LIMIT, flags: ['--node-sick-ms', '600'] });
    const node = cluster.nodes[0]!;
    const watching = connectHttp2(`http://${node.grpc}`);
    onTestFinished(() => watching.destroy());
    const path = FitnessServiceService.watchFitness.path;
    // Five zeros are an empty message.
    const reports = watching
      .request({ ':method': 'POST', ':path': path, 'content-type': 'application/grpc' })
      .end(Buffer.alloc(5));
    await once(reports, 'data');
    let goaways = 0;
    await until(WAIT_MS, async () => {
      const session = connectHttp2(`http://${node.grpc}`).on('error', () => {});
      onTestFinished(() => session.destroy());
      session.once('goaway', () => goaways++);
      await new Promise((resolve) => session.once('remoteSettings', resolve).once('close', resolve));
      return goaways >= 10;
    });
    await once(reports, 'data');
  });
});
