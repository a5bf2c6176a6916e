import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import type { SecurityOptions } from '../../../src/sdk/client/index.js';
import { longestGap } from '../../chaos/summary.js';
import { gearmesh } from '../../support/cli.js';
import { expectAllDone, startWorker } from '../../support/jobs.js';
import { Load } from '../../support/load.js';
import { parseMetrics } from '../../support/prometheus.js';
import { refusal } from '../../support/raw.js';
import { RealCluster, type RealNode, until } from '../../support/real-cluster.js';
import { LAST_RELEASE, unpackProgram } from '../../support/releases/recorded.js';
import { ENTRY } from '../../support/root.js';
import { SecureCluster } from '../../support/secure-cluster.js';

const FUNCTION = 'reverse';
/** Number of jobs that the cluster must accept after each step. */
const JOBS_BETWEEN = 50;
/** Pause of each client between two submissions, milliseconds. */
const PAUSE_MS = 20;
const WAIT_MS = 60_000;
const PLAIN = 'gearmesh_plain_connections';
const WOULD_REFUSE = 'gearmesh_access_would_refuse_total';

/** A worker, and one client for each node. */
interface Application {
  readonly load: Load;
  stop(): Promise<void>;
}

/**
 * Goal: the rollout in docs/operating/move-to-tls.md works without downtime, and its two metrics show when the next step is safe.
 */
describe.concurrent.each([LAST_RELEASE])(
  'a plain-text cluster of release %s',
  { tags: 'long/releases' },
  (version) => {
    let directory: string;
    let cluster: RealCluster;
    let secure: SecureCluster;
    /** All deployed versions of the application. Only the last one runs. */
    const applications: Application[] = [];

    /** Starts the application with these credentials, and then stops its previous version. */
    async function deploy(ofClients: SecurityOptions, ofWorker: SecurityOptions): Promise<void> {
      const worker = await startWorker(cluster, FUNCTION, ofWorker);
      const clients = cluster.nodes.map(({ name }) => cluster.client({ first: name, as: ofClients }));
      const load = new Load(clients, FUNCTION, 1, { pauseMs: PAUSE_MS });
      const stop = async (): Promise<void> => {
        await load.stop();
        await Promise.all([worker.stop(), ...clients.map((client) => client.close())]);
      };
      applications.push({ load, stop });
      await acceptsMoreJobs();
      await applications.at(-2)?.stop();
    }

    async function acceptsMoreJobs(): Promise<void> {
      const { acknowledged, failures } = applications.at(-1)!.load;
      const enough = acknowledged.length + JOBS_BETWEEN;
      await until(WAIT_MS, () => acknowledged.length + failures.length >= enough);
      expect(failures).toEqual([]);
    }

    /** Restarts a node with the new program, a certificate, the administrator token and `flags`. */
    async function restart(node: RealNode, ...flags: string[]): Promise<void> {
      expect(await node.end('SIGTERM')).toBe(0);
      node.program = ENTRY;
      node.flags = [...(await secure.flagsFor(node)), ...flags];
      node.start();
      await node.ready();
      await acceptsMoreJobs();
    }

    async function administer(...words: string[]): Promise<void> {
      const { code, stderr } = await gearmesh([
        ...words,
        '--endpoint',
        cluster.endpoints.join(),
        ...secure.adminFlags,
      ]);
      expect(code, stderr).toBe(0);
    }

    /** Returns the sum of a metric over all nodes, for one listener or for all labels. NaN if a node lacks the listener. */
    async function total(metric: string, listener?: string): Promise<number> {
      let sum = 0;
      for (const node of cluster.nodes) {
        const scrape = parseMetrics(await node.text('/metrics'));
        sum += listener === undefined ? scrape.total(metric) : Number(scrape.value(metric, { listener }));
      }
      return sum;
    }

    /** Returns the increase of `WOULD_REFUSE` while the cluster accepts further jobs. */
    async function unauthorisedCalls(): Promise<number> {
      const before = await total(WOULD_REFUSE);
      await acceptsMoreJobs();
      return (await total(WOULD_REFUSE)) - before;
    }

    async function expectRejection(node: RealNode, as: SecurityOptions, error: object): Promise<void> {
      const client = cluster.client({ only: node.name, as });
      expect(await refusal(client.submit(FUNCTION, 'rejected').finally(() => client.close()))).toMatchObject(
        error,
      );
    }

    beforeEach(async () => {
      directory = mkdtempSync(join(tmpdir(), 'gearmesh-release-'));
      cluster = await RealCluster.start({
        program: unpackProgram(version, directory),
        flags: ['--insecure'],
      });
      secure = await SecureCluster.around(cluster);
    });
    afterEach(async ({ task }) => {
      if (task.result?.state === 'fail') console.error(cluster.logs());
      await Promise.all(applications.map((one) => one.stop()));
      await cluster.remove();
      rmSync(directory, { recursive: true, force: true });
    });

    it('moves to TLS and access control under load, without a lost job or a failed submission', async () => {
      const { tls } = secure;
      await deploy({}, {});
      const from = performance.now();

      for (const node of cluster.nodes) await restart(node, '--insecure');
      cluster.useCredentials({ tls, token: secure.adminToken });
      await administer('cluster', 'upgrade');
      const submitter = await secure.token('shop', [{ role: 'submitter', function: FUNCTION }]);
      const worker = await secure.token('reverser', [{ role: 'worker', function: FUNCTION }]);
      expect(await total(PLAIN, 'peer')).toBe(0);
      expect(await total(PLAIN, 'grpc')).toBeGreaterThan(0);
      expect(await unauthorisedCalls()).toBeGreaterThan(0);

      // A worker with TLS but without its token appears only in the second metric.
      await deploy({ tls, token: submitter }, { tls });
      await until(WAIT_MS, async () => (await total(PLAIN, 'grpc')) === 0);
      await until(WAIT_MS, async () => (await unauthorisedCalls()) > 0);

      await deploy({ tls, token: submitter }, { tls, token: worker });
      expect(await total(PLAIN, 'grpc')).toBe(0);
      expect(await unauthorisedCalls()).toBe(0);

      for (const node of cluster.nodes) await restart(node);
      await administer('access', 'enforce', 'on');
      expect(await total('gearmesh_access_refused_total')).toBe(0);
      for (const node of cluster.nodes) {
        await expectRejection(node, {}, { reason: 'CONNECTION_FAILED', metadata: { tls: 'required' } });
        await expectRejection(node, { tls }, { code: 'UNAUTHENTICATED' });
      }

      const misconfigured = cluster.node('n2');
      await restart(misconfigured, '--insecure');
      for (const anonymous of [{}, { tls }])
        await expectRejection(misconfigured, anonymous, { code: 'UNAUTHENTICATED' });

      const to = performance.now();
      await applications.at(-1)!.load.stop();
      const loads = applications.map(({ load }) => load);
      expect(loads.flatMap(({ refused }) => [...refused.values()])).toEqual([]);
      await expectAllDone(
        cluster,
        loads.flatMap(({ acknowledged }) => acknowledged),
      );
      await applications.at(-1)!.stop();
      await cluster.agreedHash();
      const times = loads.flatMap((load) => load.times).sort((a, b) => a - b);
      console.log(
        `${version}: ${times.length} jobs accepted in ${((to - from) / 1_000).toFixed(0)} s, ` +
          `longest time without an accepted job ${longestGap(times, [[from, to]]).toFixed(0)} ms`,
      );
    });
  },
);
