import { setTimeout as sleep } from 'node:timers/promises';
import { Worker } from '../../../src/sdk/worker/index.js';
import { ENGINE_FLAGS } from '../../../src/server/process/engine-flags.js';
import { NO_POSTGRES, Postgres } from '../../support/postgres.js';
import { otherWaits } from '../applications/due.js';
import { FUNCTION, IN_FLIGHT, payload, serversCpuUs } from '../bench-cluster.js';
import { startCluster } from '../clusters.js';
import type { Context } from '../context.js';
import { peakBytes, percentile } from '../gauge.js';
import { clientMissing, client as library } from '../peers/clients.js';
import { digits } from '../report.js';

const STEPS = 10;
const VALUE = payload.toString();
const MIB = 1024 * 1024;
const HOUR_MS = 3_600_000;
const BATCH = 1_000;
const POLL_MS = 100;

/** Runs one handler, and resolves when its result is durable. */
type Run = () => Promise<unknown>;

/** Compares handlers of ten steps with plain jobs, and with the library of DBOS on one PostgreSQL, in turn (W35). */
export async function tenSteps({ report, options }: Context): Promise<void> {
  const cluster = await startCluster({ nodeFlags: ENGINE_FLAGS });
  const client = cluster.client();
  const worker = new Worker({ endpoints: cluster.endpoints, order: 'leader', concurrency: IN_FLIGHT })
    .handle('plain', () => {})
    .durable('steps', async (_, step) => {
      for (let i = 0; i < STEPS; i++) await step.run(`step-${i}`, () => VALUE);
    });
  const dbos = options.peers === 'all' ? await startDbos() : null;
  const measure = async (run: Run) => {
    const [began, beforeUs] = [performance.now(), serversCpuUs(cluster)];
    let count = 0;
    const loop = async (): Promise<void> => {
      for (; performance.now() < began + options.seconds * 1_000; count++) await run();
    };
    await Promise.all(Array.from({ length: IN_FLIGHT }, loop));
    return {
      perSecond: (count * 1_000) / (performance.now() - began),
      us: (serversCpuUs(cluster) - beforeUs) / count,
    };
  };
  try {
    await worker.start();
    // Run 0 warms up.
    for (let run = 0; run <= options.runs; run++) {
      const plain = await measure(() => client.run('plain', VALUE).result);
      const { perSecond, us } = await measure(() => client.run('steps', VALUE).result);
      const peer = dbos && (await measure(dbos.run)).perSecond;
      if (run === 0) continue;
      const stepUs = (us - plain.us) / STEPS;
      report.add(
        'W35',
        `${digits(perSecond)} handlers of ${STEPS} steps/s${peer ? `, DBOS ${digits(peer)}` : ''}; ` +
          `CPU of the servers: ${digits(stepUs)} µs per step, ${digits(plain.us)} µs per plain job`,
        { perSecond, stepCpu: stepUs / plain.us, ...(peer && { ratio: perSecond / peer }) },
        { run },
      );
    }
  } finally {
    await Promise.all([worker.stop(), client.close(), dbos?.stop()]);
    await cluster.remove();
  }
}

/** The workflow is called directly, which costs DBOS less than its queue. */
async function startDbos(): Promise<{ run: Run; stop: () => Promise<void> } | null> {
  const missing = NO_POSTGRES ? 'PostgreSQL is not installed' : clientMissing('@dbos-inc/dbos-sdk');
  if (missing !== null) {
    process.stderr.write(`W35 DBOS: skipped: ${missing}\n`);
    return null;
  }
  const { DBOS } = library('@dbos-inc/dbos-sdk');
  const postgres = await Postgres.start();
  process.once('exit', () => void postgres.crash());
  DBOS.setConfig({
    name: FUNCTION,
    systemDatabaseUrl: postgres.url,
    logLevel: 'error',
    runAdminServer: false,
  });
  const workflow = async (): Promise<void> => {
    for (let i = 0; i < STEPS; i++) await DBOS.runStep(async () => VALUE, { name: `step-${i}` });
  };
  const run = DBOS.registerWorkflow(workflow, { name: 'steps' });
  await DBOS.launch();
  return { run, stop: () => DBOS.shutdown().then(() => postgres.remove()) };
}

const TURNS = 500;

/** One job takes 500 turns, each with a child, or with a message and an answer. Compares its last tenth with its first (W45). */
export async function longJobs({ report, options }: Context): Promise<void> {
  const cluster = await startCluster({ nodeFlags: ENGINE_FLAGS });
  const client = cluster.client();
  const marks: { ms: number; us: number }[] = [];
  const mark = (turn: number): void => {
    if (turn % (TURNS / 10) !== 0 || marks.length !== turn / (TURNS / 10)) return;
    const { user, system } = process.cpuUsage();
    marks.push({ ms: performance.now(), us: user + system + serversCpuUs(cluster) });
  };
  let answered = (): void => {};
  const worker = new Worker({ endpoints: cluster.endpoints })
    .handle('child', () => VALUE)
    .durable('children', async (_, step) => {
      for (let turn = 0; turn < TURNS; mark(++turn)) await step.call(`child-${turn}`, 'child', turn);
    })
    .durable('chat', async (_, step) => {
      for (let turn = 0; turn < TURNS; mark(++turn)) {
        await step.receive(`question-${turn}`, 'chat', { timeoutMs: HOUR_MS });
        await step.run(`answer-${turn}`, () => VALUE.padEnd(1_000));
      }
    })
    .on('job', ({ type }) => type === 'snoozed' && answered());
  try {
    await worker.start();
    // Run 0 warms up.
    for (let run = 0; run <= options.runs; run++)
      for (const fn of ['children', 'chat']) {
        marks.length = 0;
        mark(0);
        const suspended = () => new Promise<void>((resolve) => (answered = resolve));
        let next = suspended();
        const { jobId } = await client.submit(fn);
        for (let turn = 0; fn === 'chat' && turn < TURNS; turn++) {
          await next;
          next = suspended();
          await client.send(jobId, 'chat', VALUE);
        }
        await client.watch(jobId).result;
        if (run === 0) continue;
        const perTurn = (tenth: number, unit: 'ms' | 'us') =>
          (marks[tenth]![unit] - marks[tenth - 1]![unit]) / (TURNS / 10);
        const [first, last] = [perTurn(1, 'ms'), perTurn(10, 'ms')];
        const [firstCpu, lastCpu] = [perTurn(1, 'us') / 1_000, perTurn(10, 'us') / 1_000];
        report.add(
          'W45',
          `${fn}: a turn takes ${digits(first)} ms in the first tenth, and ${digits(last)} ms in the last; ` +
            `CPU of the servers and the worker: ${digits(firstCpu)} and ${digits(lastCpu)} ms`,
          { [fn]: last / first, [`${fn} first`]: first, [`${fn} last`]: last },
          { run },
        );
      }
  } finally {
    await Promise.all([worker.stop(), client.close()]);
    await cluster.remove();
  }
}

/** Measures one node before and while `--scale` jobs sleep after a step, each for a random part of an hour (W36). */
export async function sleepers({ report, options }: Context): Promise<void> {
  const cluster = await startCluster({ nodes: 1, nodeFlags: ENGINE_FLAGS });
  const client = cluster.client();
  let woken = 0;
  const worker = new Worker({ endpoints: cluster.endpoints, concurrency: 8 * IN_FLIGHT }).durable(
    FUNCTION,
    async (_, step) => {
      await step.run('before', () => VALUE);
      await step.sleep('pause', Math.ceil(Math.random() * HOUR_MS));
      woken++;
    },
  );
  const measuredMs = options.seconds * 10_000;
  const p99 = async (): Promise<number> => percentile(await otherWaits(client, measuredMs), 99);
  try {
    await worker.start();
    await otherWaits(client, measuredMs / 5);
    const without = await p99();
    const batch = Array.from({ length: BATCH }, () => ({ function: FUNCTION, payload }));
    for (let submitted = 0; submitted - woken < options.scale; submitted += BATCH) {
      await client.submitMany(batch);
      while ((await client.queues.get(FUNCTION)).waiting.normal > 2 * BATCH) await sleep(POLL_MS);
    }
    while ((await client.queues.get(FUNCTION)).running > IN_FLIGHT) await sleep(POLL_MS);
    const { scheduled } = await client.queues.get(FUNCTION);
    woken = 0;
    const beside = await p99();
    const peakMiB = peakBytes(cluster.node('n1').pid) / MIB;
    report.add(
      'W36',
      `${scheduled} sleeping jobs, ${digits((woken * 1_000) / measuredMs)} wake per second; peak memory ${digits(peakMiB)} MiB; ` +
        `p99 of other submissions ${digits(beside)} ms, ${digits(without)} ms without them`,
      { peakMiB, ratio: beside / without },
    );
  } finally {
    await Promise.all([worker.stop(), client.close()]);
    await cluster.remove();
  }
}
