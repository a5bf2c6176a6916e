import { GearmeshError } from '../../src/cluster/state/errors.js';
import { SEGMENT_BYTES, type SimCluster, type SimNode } from './cluster.js';
import { jobSpec } from './job-spec.js';
import { whyNotAtRest } from './rest.js';

const NAMESPACE = 'come-back';
/** The default reserve is four segments, too. */
const RESERVE_BYTES = 4 * SEGMENT_BYTES;
const ROOM_BYTES = 2 * RESERVE_BYTES;
const JOBS_MEMORY_BYTES = 256 * 1024;
const PAYLOAD_BYTES = 40_000;
/** Pause between two submissions, in virtual milliseconds. The reserve lasts for a second, as it does with a real load. */
const PACE_MS = 80;
/** The disks are full when the cluster has rejected jobs for this time, in which snapshots free the log. */
const FULL_MS = 3_000;
/** Limit of each wait, in virtual milliseconds. A snapshot that found the disk full is repeated within a minute. */
const WAIT_MS = 120_000;

/**
 * Fills the disks of a cluster at rest, restarts it, removes most of the backlog, and restarts it again. Returns the first
 * violation of two rules, or null: a running node can restart with the same disk, and the cluster accepts jobs again by itself.
 */
export async function checkComeBack(cluster: SimCluster): Promise<string | null> {
  const { random } = cluster.world;
  try {
    // A smaller memory moves jobs to disk, so the size of the disks is chosen afterwards.
    cluster.overrides = { diskReserveBytes: RESERVE_BYTES, jobsMemoryBytes: JOBS_MEMORY_BYTES };
    await restartAll(cluster);
    const usedBytes = Math.max(...cluster.nodes.map(({ disk }) => disk.bytes));
    for (const { disk } of cluster.nodes) disk.sizeBytes = usedBytes + RESERVE_BYTES + ROOM_BYTES;
    // Jobs that stay keep a part of each file in use.
    const jobs = await fill(cluster, random.pick([4, 16, Infinity]));
    await restartAll(cluster);
    await (random.chance(500) ? purge(cluster) : workOff(cluster, jobs));
    if (random.chance(300)) await restartAll(cluster);
    await acceptsAgain(cluster);
    await restartAll(cluster);
    await acceptsAgain(cluster);
    return null;
  } catch (error) {
    return (error as Error).message;
  }
}

export async function waitFor(cluster: SimCluster, whyNot: () => string | null): Promise<void> {
  const { world } = cluster;
  const deadline = world.now + WAIT_MS;
  for (let reason = whyNot(); reason !== null; reason = whyNot()) {
    if (world.now > deadline) throw new Error(`after ${WAIT_MS} virtual ms, ${reason}`);
    await world.run(world.now + 100, () => false);
  }
}

/** Makes a call at the first node, which passes it to the leader. */
export async function call<T>(
  cluster: SimCluster,
  work: (node: NonNullable<SimNode['node']>) => Promise<T>,
  at = cluster.nodes[0]!,
): Promise<T> {
  const { world } = cluster;
  let isOver = false;
  const result = at.attached(work).finally(() => {
    isOver = true;
  });
  result.catch(() => {});
  if (!(await world.run(world.now + WAIT_MS, () => isOver))) throw new Error('a call does not end');
  return result;
}

/** Returns false if the job was rejected because of the disks. */
export async function submit(cluster: SimCluster, fn: string, bytes = PAYLOAD_BYTES): Promise<boolean> {
  try {
    const [result] = await call(cluster, (node) => {
      const id = node.newJobId();
      const spec = jobSpec({ id, function: fn, payload: Buffer.alloc(bytes, id), retentionMs: 0 });
      return node.submit(NAMESPACE, [spec], { allOrNothing: false });
    });
    if (result!.error !== null) throw result!.error;
    return true;
  } catch (error) {
    if (error instanceof GearmeshError && error.metadata.limit === 'disk-reserve-bytes') return false;
    throw error;
  }
}

/** Kills all nodes and starts them. No start may need more disk than the node had. */
export async function restartAll(cluster: SimCluster): Promise<void> {
  const { nodes, world } = cluster;
  await waitFor(cluster, () => whyNotAtRest(cluster));
  // With less room, the next segment of the log alone can fill a disk for a moment.
  const refused = nodes.map(({ disk }) =>
    disk.free < 3 * SEGMENT_BYTES ? Infinity : disk.refusedWritesOf('/spill/'),
  );
  for (const node of nodes) node.kill(world.random.chance(300));
  for (const node of nodes) node.boot();
  await waitFor(cluster, () => whyNotAtRest(cluster));
  const full = nodes.find(({ disk }, at) => disk.refusedWritesOf('/spill/') > refused[at]!);
  if (full !== undefined) throw new Error(`the start of ${full.name} has filled its disk`);
}

/** Every job whose number is a multiple of `stayEvery` stays. Returns the number of the others. */
export async function fill(cluster: SimCluster, stayEvery: number, sizes = [PAYLOAD_BYTES]): Promise<number> {
  const { world } = cluster;
  let [accepted, leaving] = [0, 0];
  for (let acceptedMs = world.now; world.now - acceptedMs < FULL_MS; ) {
    const stays = (accepted + 1) % stayEvery === 0;
    // A minority of full disks stops no jobs, and these nodes would exit in the end.
    const isAhead = cluster.nodes.some(({ node }) => node?.diskSpace === 'elsewhere');
    const bytes = sizes.length === 1 ? sizes[0]! : world.random.pick(sizes);
    if (!isAhead && (await submit(cluster, stays ? 'stays' : 'leaves', bytes))) {
      accepted++;
      if (!stays) leaving++;
      acceptedMs = world.now;
    }
    await world.run(world.now + (PACE_MS * bytes) / PAYLOAD_BYTES, () => false);
  }
  return leaving;
}

export async function purge(cluster: SimCluster, fn = 'leaves'): Promise<void> {
  await call(cluster, (node) =>
    node.change('purgeQueue', { namespace: NAMESPACE, fn, states: ['queued'] }, {}),
  );
}

async function workOff(cluster: SimCluster, jobs: number): Promise<void> {
  const functions = [{ name: 'leaves', concurrency: 0, runTimeoutMs: 0 }];
  const request = { namespace: NAMESPACE, worker: 'w', functions, maxJobs: 32, bytesMax: 4 << 20 };
  for (let left = jobs; left > 0; ) {
    left -= await call(cluster, async (node) => {
      const leased = await node.leaseJobs({ ...request, durationMs: WAIT_MS, waitMs: 0, requestId: '' }, {});
      if (leased.length === 0) throw new Error(`${left} accepted jobs are missing`);
      await Promise.all(
        leased.map(({ job, token }) => {
          if (!Buffer.alloc(PAYLOAD_BYTES, job.id).equals(job.payload))
            throw new Error(`${job.id} has another payload`);
          const outcome = {
            kind: 'complete',
            seq: 0,
            token,
            result: Buffer.alloc(0),
            resultBlob: null,
            resultContentType: '',
            dataCount: 0,
          } as const;
          return node.settle(NAMESPACE, job.id, outcome, {});
        }),
      );
      return leased.length;
    });
  }
}

/** Every node must free its disk before the next submission. */
export async function acceptsAgain(cluster: SimCluster): Promise<void> {
  await waitFor(cluster, () => {
    const full = cluster.nodes.find(
      ({ node, disk }) => node?.diskSpace !== 'here' || disk.free < RESERVE_BYTES,
    );
    return full === undefined ? null : `the disk of ${full.name} is still nearly full`;
  });
  if (!(await submit(cluster, 'stays', 100))) throw new Error('the cluster still rejects jobs');
}
