import { once } from 'node:events';
import { Agent } from 'node:http';
import { connect } from 'node:http2';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { WebSocket } from 'ws';
import { FitnessServiceService } from '../../proto/gen/gearmesh/v1/fitness.js';
import { JobServiceService, WatchJobRequest } from '../../proto/gen/gearmesh/v1/job.js';
import { Worker } from '../../src/sdk/worker/index.js';
import { STREAM_HEADER } from '../../src/shared/common/stream-protocol.js';
import { RawGearman } from '../support/gearman.js';
import { PlainHttp } from '../support/plain-http.js';
import { rawCall, refusal } from '../support/raw.js';
import { RealCluster, type RealNode, until, WAIT_MS } from '../support/real-cluster.js';
import { prepareSplitCluster, type SplitCluster } from '../support/split-cluster.js';

/** Connects again as soon as the node asks for it, as a client behind one address does. Counts the connections of each edge. */
function keepConnected(node: RealNode): { grpc: number; http: number } {
  const counts = { grpc: 0, http: 0 };
  let isEnded = false;
  const open = (): void => {
    counts.grpc++;
    const session = connect(`http://${node.grpc}`).on('error', () => {});
    session.once('goaway', () => isEnded || open());
    session.unref();
  };
  open();
  const agent = new Agent({ keepAlive: true, maxSockets: 1 });
  const sockets = new Set<unknown>();
  const http = new PlainHttp(`http://${node.http}`, { agent });
  const timer = setInterval(() => {
    const request = http.open('GET unknown');
    request.on('response', (response) => {
      counts.http = sockets.add(request.socket).size;
      response.resume();
    });
    request.end();
  }, 50);
  onTestFinished(() => {
    isEnded = true;
    clearInterval(timer);
    agent.destroy();
  });
  return counts;
}

const strandings = (node: RealNode): number => node.log().split('node.stranded').length - 1;

/** Goal: a node that cannot serve sends its connections elsewhere on every edge, and causes no storm of reconnections. */
describe('connections of a node', () => {
  let split: SplitCluster;
  beforeAll(async () => {
    split = await prepareSplitCluster({ flags: ['--redirect-ms', '2000'] });
    // Only the first node reports its fitness, which it does if it can fall sick within 2 s.
    split.cluster.nodes.forEach((node, i) => {
      node.flags = [...node.flags, '--node-sick-ms', ['1900', '60000', '0'][i]!];
    });
    await split.cluster.launch();
  });
  afterAll(() => split.cluster.remove());

  it('stay during an election', async () => {
    const { cluster } = split;
    const leader = await cluster.leader();
    const counts = (await cluster.followers()).map(keepConnected);
    await until(WAIT_MS, () => counts.every(({ http }) => http > 0));
    await leader.end('SIGKILL');
    await cluster.leader();
    expect(counts).toEqual(Array(2).fill({ grpc: 1, http: 1 }));
    leader.start();
    await cluster.ready();
  });

  it('leave in a few rounds while all nodes are cut off, unless they get reports of fitness', async () => {
    const { cluster } = split;
    const [reporting, node, neverSick] = cluster.nodes as [RealNode, RealNode, RealNode];
    const client = cluster.client({ only: node.name });
    const worker = new Worker({ endpoints: [node.grpc] }).handle('afterwards', () => {});
    const gearmanClient = await RawGearman.open(node.gearman);
    const gearmanWorker = await RawGearman.open(node.gearman);
    onTestFinished(async () => void (await Promise.all([worker.stop(), client.close()])));
    await worker.start();
    const { jobId } = await client.submit('waits', '');
    const watch = WatchJobRequest.fromPartial({ jobId });
    const watched = refusal(rawCall(node.grpc, JobServiceService.watchJob, watch, WAIT_MS));
    await gearmanWorker.send('CAN_DO', 'none').send('GRAB_JOB').expect('NO_JOB');
    const kept = await RawGearman.open(neverSick.gearman);
    const counts = keepConnected(node);
    const atReporting = keepConnected(reporting);
    const informed = connect(`http://${reporting.grpc}`).on('error', () => {});
    onTestFinished(() => informed.destroy());
    const headers = {
      ':method': 'POST',
      ':path': FitnessServiceService.watchFitness.path,
      'content-type': 'application/grpc',
    };
    // Five zeros are an empty message.
    await once(informed.request(headers).end(Buffer.alloc(5)), 'data');
    const webSocket = new WebSocket(`ws://${node.grpc}${JobServiceService.submitStream.path}`, {
      headers: { [STREAM_HEADER]: '1' },
    });
    await once(webSocket, 'open');
    const webSocketClosed = once(webSocket, 'close');
    const before = { strandings: strandings(node), ms: performance.now() };

    const heals = [reporting, node].map(split.cutOff);
    await Promise.all([gearmanClient.closed(), gearmanWorker.closed(), webSocketClosed]);
    expect((await watched).code).toBe('UNAVAILABLE');
    await expect(RawGearman.open(node.gearman)).rejects.toThrow('ECONNREFUSED');
    // The first four rounds have begun, and two rounds are at least `redirect-ms` apart.
    await until(WAIT_MS, () => Math.min(counts.grpc, counts.http, atReporting.grpc) >= 5);
    expect(informed.closed).toBe(false);
    const rounds = (performance.now() - before.ms) / 2_000;
    expect(Math.max(counts.grpc, counts.http)).toBeLessThanOrEqual(1 + rounds);
    expect(strandings(node)).toBe(before.strandings + 1);

    expect(strandings(neverSick)).toBeGreaterThan(0);
    await kept
      .send('ECHO_REQ', 'open')
      .expect('ECHO_RES')
      .finally(() => kept.end());

    for (const heal of heals) heal();
    await client.run('afterwards', '').result;
    await until(WAIT_MS, async () => {
      const returning = await RawGearman.open(node.gearman);
      return (
        (await returning.submit('SUBMIT_JOB_BG', 'other', '', 'x').finally(() => returning.end())) !== ''
      );
    });
  });
});

it('a node keeps its Gearman connections while it can see that too few other nodes run', {
  tags: 'long',
}, async () => {
  const cluster = await RealCluster.start({ flags: ['--redirect-ms', '1200', '--node-sick-ms', '60000'] });
  onTestFinished(() => cluster.remove());
  const [node, dead, frozen] = cluster.nodes as [RealNode, RealNode, RealNode];
  const gearman = await RawGearman.open(node.gearman);
  const counts = keepConnected(node);
  frozen.signal('SIGSTOP');
  await dead.end('SIGKILL');
  // The fourth round is the first that ends connections.
  await until(WAIT_MS, () => counts.grpc >= 7);
  await gearman.send('ECHO_REQ', 'open').expect('ECHO_RES');
  (await RawGearman.open(node.gearman)).end();
  gearman.end();
});
