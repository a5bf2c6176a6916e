import { beforeAll, describe, expect, it } from 'vitest';
import { DEFAULT_SETTINGS } from '../../src/cluster/state/types.js';
import { check, type HistoryEvent, Recorder } from '../checker/index.js';
import { SimCluster } from '../simulator/cluster.js';
import { Workload } from '../simulator/workload/index.js';
import { World } from '../simulator/world.js';

const BUSY_MS = 60_000;
const REST_MS = 120_000;
const RETENTION_MS = 60_000;
/** The last seed has the style `backlog`. Many jobs expire with that seed, and few or none with the other seeds. */
const SEEDS = [1, 3, 2];

interface Run {
  readonly events: readonly HistoryEvent[];
  readonly trace: string;
  readonly workload: Workload;
  readonly unfinished: string | null;
  readonly violations: readonly string[];
}

/** Runs a minute of load on three nodes. Every few seconds one of them is killed and restarted. */
async function runLoad(seed: number): Promise<Run> {
  const world = new World(seed);
  const cluster = new SimCluster(world, { nodes: 3, settings: { retentionMs: RETENTION_MS } });
  for (const node of cluster.nodes) void node.start();
  expect(await world.run(30_000, () => cluster.allReady())).toBe(true);
  const recorder = new Recorder({
    ...DEFAULT_SETTINGS,
    retentionMs: RETENTION_MS,
    skewMs: 1_000,
    unseenLeaseMs: 5_000,
  });
  const workload = new Workload(cluster, recorder, { clients: 3, workers: 4 });
  workload.start();
  const end = world.now + BUSY_MS;
  for (let i = 0; world.now < end; i++) {
    await world.run(world.now + 1_600, () => false);
    const node = cluster.nodes[i % 3]!;
    // Waits until the node has sent a batch to the leader, so that it dies with pending calls that will get no reply.
    let sent = 0;
    cluster.network.onSend = (frame, from) => {
      if (frame.type === 'batch' && from === node.name) sent += 1;
    };
    await world.run(world.now + 500, () => sent > 0);
    node.kill(i % 2 === 0);
    await world.run(world.now + 600, () => false);
    void node.start();
  }
  await world.run(world.now + 10_000, () => cluster.allReady());
  workload.quiesce();
  await world.run(world.now + REST_MS, () => workload.unfinished() === null);
  const unfinished = workload.unfinished();
  workload.observe();
  workload.stop();
  const violations = check(recorder.history()).map(({ rule, text }) => `${rule}: ${text}`);
  return { events: recorder.events, trace: world.traceHash, workload, unfinished, violations };
}

function kindOf(event: HistoryEvent): string {
  switch (event.type) {
    case 'submit':
      return `submit ${event.answer?.disposition ?? event.fate} ${event.error}`.trim();
    case 'settle':
      return event.fate === 'unknown' ? 'settle unknown' : `settle ${event.outcome} ${event.fate}`;
    case 'read':
      return `read ${event.consistency} ${event.answer === 'absent' ? 'absent' : event.fate}`;
    case 'watched':
      return `watched ${event.event}`;
    case 'last':
      return `last ${event.seen === 'absent' ? 'absent' : event.seen.state}${event.madeBy === '' ? '' : ' made by a schedule'}`;
    case 'lease':
      return `lease ${event.token === 0 ? 'reserved' : 'given'}`;
    case 'cancel':
    case 'retry':
    case 'delete':
      return `${event.type} ${event.fate}`;
    default:
      return event.type;
  }
}

describe('the workload of a simulated cluster', { tags: 'long' }, () => {
  const runs: Run[] = [];

  beforeAll(async () => {
    for (const seed of SEEDS) runs.push(await runLoad(seed));
  });

  it('makes more than 1,500 calls in a minute, and all jobs end', () => {
    for (const { workload, unfinished } of runs) {
      expect(workload.errors).toEqual([]);
      expect(workload.violations).toEqual([]);
      expect(unfinished).toBeNull();
      expect(workload.operations).toBeGreaterThan(1_500);
      expect(workload.acknowledged).toBeGreaterThan(300);
    }
  });

  it('leaves a history that the checker accepts', () => {
    expect(runs.flatMap(({ violations }) => violations)).toEqual([]);
  });

  it('covers all operations, refusals, lost leases and missing replies', () => {
    const kinds = new Set(runs.flatMap(({ events }) => events.map(kindOf)));
    const wanted = [
      'submit created',
      'submit same-id',
      'submit coalesced',
      'submit not-applied LIMIT_REACHED',
      'submit unknown',
      'lease given',
      'lease reserved',
      'lease-lost',
      'interrupted',
      'settle complete done',
      'settle complete not-applied',
      'settle unknown',
      'settle fail done',
      'settle release done',
      'cancel done',
      'retry done',
      'delete done',
      'read linearizable done',
      'read linearizable absent',
      'read local done',
      'watched attempt-failed',
      'watched ended',
      'watched broken',
      'last absent',
      'last succeeded',
      'last failed',
      'last cancelled',
      'last expired',
      'last succeeded made by a schedule',
    ];
    expect(wanted.filter((kind) => !kinds.has(kind))).toEqual([]);
  });

  it('repeats accepted outcomes, also at two nodes at once', () => {
    const settles = runs.flatMap(({ events }, run) =>
      events.flatMap((event) =>
        event.type === 'settle' && event.fate === 'done' && event.token > 0 && event.end !== null
          ? [{ key: `${run}/${event.token}`, node: event.node, begin: event.begin, end: event.end }]
          : [],
      ),
    );
    const first = new Map(settles.map((one) => [one.key, one] as const).reverse());
    const pairs = settles.flatMap((one) => {
      const before = first.get(one.key)!;
      return before === one || before.node === one.node ? [] : [{ before, one }];
    });
    expect(pairs.filter(({ before, one }) => before.end < one.begin).length).toBeGreaterThan(5);
    expect(pairs.filter(({ before, one }) => before.end > one.begin).length).toBeGreaterThan(5);
  });

  it('differs between seeds and is the same for the same seed', async () => {
    const styles = runs.map(({ workload }) => workload.style);
    expect(new Set(styles).size).toBeGreaterThan(1);
    expect(styles).toContain('backlog');
    const again = await runLoad(SEEDS[0]!);
    expect(again.trace).toBe(runs[0]!.trace);
    expect(again.events).toEqual(runs[0]!.events);
  });
});
