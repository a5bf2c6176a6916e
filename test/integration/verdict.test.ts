// @module-tag long
/**
 * Goal: `status`, `doctor`, `top` and the alerts all name each problem of a real cluster, and all drop it after its repair. `top`
 * prints the verdict of the dashboard.
 */
import { cpSync, lstatSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import type { Client } from '../../src/sdk/client/index.js';
import { NonRetryableError, Worker } from '../../src/sdk/worker/index.js';
import { parseMetrics } from '../support/prometheus.js';
import { testRules, whyNoPromtool } from '../support/promtool.js';
import { RealCluster, type RealNode } from '../support/real-cluster.js';
import { gearmesh } from '../unit/tools/cli/context.js';

const POLL = { timeout: 90_000, interval: 500 };
const hasPromtool = whyNoPromtool() === null;
let cluster: RealCluster;
let client: Client;
let worker: Worker;
/** Faults hit n1, and n3 has no dashboard. */
let n1: RealNode, n2: RealNode, n3: RealNode;
let schedule = '';

async function cli(node: RealNode, ...args: string[]): Promise<string> {
  const { code, out, err } = await gearmesh([...args, '--endpoint', node.grpc]);
  expect(args[0] === 'doctor' ? [0, 1] : [0], err).toContain(code);
  return out;
}

const submit = (fn: string, count: number): Promise<unknown> =>
  client.submitMany(Array(count).fill({ function: fn, retry: { maxAttempts: 9 } }));

interface Fault {
  readonly what: string;
  readonly text: RegExp;
  /** The labels of the alert. */
  readonly alert: string;
  /** Runs before all tests, so that the faults which must last for a while do so together. */
  readonly begin?: () => Promise<unknown>;
  readonly cause?: () => Promise<unknown>;
  readonly repair: () => Promise<unknown>;
}

const FAULTS: readonly Fault[] = [
  {
    what: 'jobs without a worker',
    text: /unserved has no workers/,
    alert: 'alertname="GearmeshJobsWithoutWorkers",function="unserved"',
    begin: () => submit('unserved', 1),
    repair: () => cli(n2, 'queues', 'purge', 'unserved'),
  },
  {
    what: 'a failed job',
    text: /fatal has 1 failed job/,
    alert: 'alertname="GearmeshJobsFailed",function="fatal"',
    begin: () => submit('fatal', 1),
    repair: () => cli(n2, 'jobs', 'delete', '--function', 'fatal', '--state', 'failed', '--yes'),
  },
  {
    what: 'two jobs whose attempts all fail, until they are moved',
    text: /down is failing/,
    alert: 'alertname="GearmeshFunctionFailing",function="down"',
    begin: () => submit('down', 2),
    repair: () => cli(n2, 'jobs', 'move', '--function', 'down', '--to', 'elsewhere'),
  },
  {
    what: 'a schedule that replaces each of its jobs',
    text: /endless is failing: .* a schedule has replaced/,
    alert: 'alertname="GearmeshFunctionFailing",function="endless"',
    begin: async () => {
      schedule = await cli(n2, 'schedules', 'create', 'endless', '--every', '1s', '--overlap', 'replace');
    },
    repair: async () => {
      await cli(n2, 'schedules', 'delete', schedule.trim());
      await cli(n2, 'jobs', 'cancel', '--function', 'endless');
    },
  },
  {
    what: 'a reached quota',
    text: /namespace ml has reached its quota on jobs: 1 of 1/,
    alert: 'alertname="GearmeshQuotaNear",namespace="ml",kind="jobs"',
    begin: async () => {
      await client.namespaces.limit('ml', { jobs: 1 });
      await cli(n2, 'submit', 'train', 'x', '--namespace', 'ml', '--delay', '1d');
    },
    repair: () => cli(n2, 'namespaces', 'limit', 'ml', '--lift'),
  },
  {
    what: 'a node that is down',
    text: /n1 is offline|n1: unreachable/,
    alert: 'alertname="GearmeshRedundancyLost",node="n1"',
    cause: () => n1.end('SIGKILL'),
    repair: async () => n1.start(),
  },
  {
    what: 'a conflict of logs',
    text: /log (of n\d )?conflicts with that of n1/,
    alert: 'alertname="GearmeshLogsConflict"',
    cause: async () => {
      const copy = join(cluster.directory, 'copy');
      await cluster.ready();
      await n3.end('SIGKILL');
      cpSync(n3.directory, copy, { recursive: true, filter: (path) => !lstatSync(path).isSocket() });
      // n2 stops before n3 returns, so it cannot know what n3 has lost.
      await n2.end('SIGKILL');
      n3.start();
      await submit('lost', 1);
      for (const node of [n1, n3]) await node.end('SIGKILL');
      rmSync(n3.directory, { recursive: true });
      renameSync(copy, n3.directory);
      for (const node of [n2, n3]) node.start();
      for (let i = 0; i < 5; i++) await submit('kept', 1);
      n1.start();
    },
    repair: async () => {
      await n1.end('SIGKILL');
      rmSync(n1.directory, { recursive: true });
      n1.start();
    },
  },
];

/** Returns true if the alert fires after a quarter of an hour in which the metrics stay as they are, and waiting jobs grow older. */
async function fires(alert: string): Promise<boolean> {
  const input_series: object[] = [];
  for (const node of cluster.nodes) {
    const page = await node.text('/metrics').catch(() => '');
    for (const { name, labels, value } of parseMetrics(page).samples) {
      if (!name.startsWith('gearmesh_') || name.endsWith('_bucket') || !Number.isFinite(value)) continue;
      const all = Object.entries({ ...labels, job: 'gearmesh', instance: node.name });
      input_series.push({
        series: `${name}{${all.map(([label, text]) => `${label}=${JSON.stringify(text)}`)}}`,
        values: `${value.toFixed(3)}+${name.includes('oldest_age') && value > 0 ? 60 : 0}x15`,
      });
    }
  }
  const expr = `ALERTS{alertstate="firing",${alert}}`;
  const promql_expr_test = [{ expr, eval_time: '15m', exp_samples: [] }];
  const faults = await testRules({ interval: '1m', input_series, promql_expr_test });
  expect(faults).toMatch(/^$|got: .*ALERTS/);
  return faults !== '';
}

async function expectAll({ text, alert }: Fault, isNamed: boolean): Promise<void> {
  for (const [node, command] of [
    [n2, 'top'],
    [n2, 'status'],
    [n3, 'status'],
    [n2, 'doctor'],
  ] as const) {
    await vi.waitFor(async () => {
      // The text of `top` has only the first problems.
      const output = await cli(node, command, ...(command === 'top' ? ['--json'] : []));
      expect(text.test(output), `${command} at ${node.name}:\n${output}`).toBe(isNamed);
    }, POLL);
  }
  if (hasPromtool) await expect.poll(() => fires(alert), POLL).toBe(isNamed);
}

beforeAll(async () => {
  cluster = await RealCluster.prepare();
  [n1, n2, n3] = cluster.nodes as [RealNode, RealNode, RealNode];
  n3.flags = [...n3.flags, '--dashboard', 'off'];
  await cluster.launch();
  client = cluster.client();
  worker = new Worker({ endpoints: n2.grpc, concurrency: 8, printFailures: false })
    .on('error', () => {})
    .handle('fatal', () => {
      throw new NonRetryableError('no such user');
    })
    .handle('down', (_, ctx) => {
      throw ctx.later({ afterMs: ctx.attempt === 1 ? 1 : 3_600_000 });
    })
    .handle(
      'endless',
      (_, { signal }) =>
        new Promise((_, reject) => signal.addEventListener('abort', () => reject(signal.reason))),
    );
  await worker.start();
  for (const { begin } of FAULTS) await begin?.();
});

afterAll(async () => {
  await worker?.stop({ timeoutMs: 0 });
  await cluster?.remove();
});

it.each(FAULTS)('all name $what, and drop it after the repair', { timeout: 240_000 }, async (fault) => {
  await fault.cause?.();
  await expectAll(fault, true);
  await fault.repair();
  await expectAll(fault, false);
});
