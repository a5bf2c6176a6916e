import { readFileSync } from 'node:fs';
import { credentials } from '@grpc/grpc-js';
import { afterEach, describe, expect, it } from 'vitest';
import { JobServiceClient, JobSpec } from '../../proto/gen/gearmesh/v1/job.js';
import { type SessionReport, Worker } from '../../src/sdk/worker/index.js';
import { Gate } from '../support/gate.js';
import { expectAllDone, startWorker } from '../support/jobs.js';
import { Load } from '../support/load.js';
import { RealCluster, until } from '../support/real-cluster.js';

/**
 * Goal: an orderly stop does not affect clients (docs/using/guarantees.md, promises 1, 5 and 6). Each node, including the
 * leader, gets SIGTERM under load. It exits with 0, no submission fails, leadership is transferred before the stop, and
 * workers continue their jobs through another node.
 */
const STOP_MS = 20_000;
/**
 * Limit for the time between two acknowledgements. It is much longer than a transfer of leadership takes on a slow machine, and
 * shorter than several election timeouts.
 */
const GAP_MAX_MS = 2_000;
const SHIPPED_CONFIG = readFileSync('proto/service_config.json', 'utf8');

function submitOnce(client: JobServiceClient): Promise<unknown> {
  return new Promise((resolve, reject) => {
    const request = { namespace: '', job: JobSpec.create({ function: 'reverse' }) };
    client.submitJob(request, (error, answer) => (error === null ? resolve(answer) : reject(error)));
  });
}

describe('stopping with SIGTERM', () => {
  let cluster: RealCluster;
  afterEach(async () => {
    await cluster.remove();
  });

  it('exits with 0, transfers leadership and moves workers without failed calls', async () => {
    cluster = await RealCluster.start();
    const clients = cluster.nodes.map((node) => cluster.client({ first: node.name }));
    const load = new Load(clients, 'reverse', 8, { pauseMs: 10 });
    await load.more(500);
    const led: string[] = [];
    for (const node of cluster.nodes) {
      const sessions: SessionReport[] = [];
      const begun = new Gate<number>();
      const mayEnd = new Gate();
      const worker = new Worker({ endpoints: cluster.endpointsFrom(node.name), order: 'listed' });
      worker.on('session', (report) => sessions.push(report));
      worker.handle(`hold-${node.name}`, async (_job, ctx) => {
        begun.open(ctx.leaseToken);
        await mayEnd.passed;
        return `${ctx.attempt} ${ctx.signal.aborted}`;
      });
      await worker.start();
      expect(sessions[0]).toMatchObject({ type: 'opened', node: node.name });
      const run = clients[0]!.run(`hold-${node.name}`);
      await begun.passed;
      if (node.name !== 'n1') await clients[0]!.cluster.transferLeadership(node.name);
      const before = (await cluster.leader()).name;
      led.push(before);

      const begin = performance.now();
      const code = await node.end('SIGTERM');
      const end = performance.now();
      expect(code, `exit code of ${node.name}\n${node.log().slice(-2_000)}`).toBe(0);
      expect(end - begin).toBeLessThan(STOP_MS);
      await load.more(200);
      const gap = load.longestGap(begin, performance.now());
      console.log(
        `${node.name} stopped in ${(end - begin).toFixed(0)} ms; longest wait for an acknowledgement ${gap.toFixed(0)} ms`,
      );
      expect(gap).toBeLessThan(GAP_MAX_MS);
      const after = await cluster.leader();
      expect(after.name).not.toBe(node.name);
      expect(node.log()).toContain('node.draining');

      await until(STOP_MS, () => sessions.some((one) => one.type === 'resumed'));
      expect(sessions.find((one) => one.type === 'resumed')!.node).not.toBe(node.name);
      mayEnd.open();
      expect(await (await run.result).text()).toBe('1 false');
      await worker.stop();
      node.start();
      await cluster.ready();
    }
    expect(led).toContain('n2');
    expect(led).toContain('n3');
    await load.stop();
    expect(load.failures).toEqual([]);
    for (const client of clients) await client.close();
    const worker = await startWorker(cluster, 'reverse');
    await expectAllDone(cluster, load.acknowledged);
    await worker.stop();
    await cluster.agreedHash();
  });

  it('fails no call of plain gRPC clients that have no retry loop of their own', async () => {
    cluster = await RealCluster.start();
    const target = `ipv4:${cluster.endpoints.join()}`;
    const configs = ['{}', '{"loadBalancingConfig":[{"round_robin":{}}]}', SHIPPED_CONFIG];
    const clients = configs.map(
      (config) =>
        new JobServiceClient(target, credentials.createInsecure(), { 'grpc.service_config': config }),
    );
    let on = true;
    let answered = 0;
    const callers = Promise.all(
      clients.map(async (client) => {
        while (on) {
          await submitOnce(client);
          answered++;
        }
      }),
    );
    const more = async (count: number): Promise<void> => {
      const wanted = answered + count;
      await Promise.race([until(STOP_MS, () => answered >= wanted), callers]);
    };
    await more(100);
    // The first node is stopped, because gRPC's default policy, pick_first, sends all calls to it.
    expect(await cluster.nodes[0]!.end('SIGTERM')).toBe(0);
    await more(100);
    on = false;
    await callers;
    for (const client of clients) client.close();
  });

  it('stops a whole cluster, which has all jobs after a restart', { tags: 'long' }, async () => {
    cluster = await RealCluster.start();
    const client = cluster.client();
    const load = new Load([client], 'reverse', 16);
    await load.more(500);
    await load.stop();
    await client.close();
    const begin = performance.now();
    const codes = await Promise.all(cluster.nodes.map((node) => node.end('SIGTERM')));
    console.log(`all stopped in ${(performance.now() - begin).toFixed(0)} ms`);
    expect(codes).toEqual([0, 0, 0]);
    expect(performance.now() - begin).toBeLessThan(STOP_MS);
    for (const node of cluster.nodes) node.start();
    await cluster.ready();
    const worker = await startWorker(cluster, 'reverse');
    await expectAllDone(cluster, load.acknowledged);
    await worker.stop();
    await cluster.agreedHash();
  });
});
