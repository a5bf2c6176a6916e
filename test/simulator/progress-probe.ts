import type { GearmeshNode, SessionPort, WorkerSession } from '../../src/cluster/node/index.js';
import type { BlobRef } from '../../src/cluster/state/types.js';
import type { SimCluster, SimNode } from './cluster.js';
import { jobSpec } from './job-spec.js';

const NAMESPACE = 'probe';
const STEP_MS = 50;
/** Time after which an SDK leaves a node that is frozen or has no leader. */
const SILENCE_MS = 750;
const CREDIT = 100_000;

/** The node that one caller uses. */
class Endpoint {
  node: SimNode;
  /** Resolves when the caller leaves `node`. */
  left!: Promise<void>;
  #leave = (): void => {};
  #silentMs = 0;
  readonly #cluster: SimCluster;

  constructor(cluster: SimCluster, node: SimNode) {
    this.#cluster = cluster;
    this.node = node;
    this.moveTo(node);
  }

  moveTo(node = this.#others()[0]!): void {
    this.#leave();
    this.node = node;
    this.#silentMs = 0;
    this.left = new Promise((resolve) => {
      this.#leave = resolve;
    });
  }

  /** The caller never leaves a silent node that has a leader, so such a node must send it away. */
  step(): void {
    const isSilent = this.node.paused || this.node.node?.engine?.cluster.reachesLeader !== true;
    this.#silentMs = isSilent ? this.#silentMs + STEP_MS : 0;
    const fit = this.#others().find((one) => !one.paused && one.node?.isFit);
    if (this.#silentMs >= SILENCE_MS && fit !== undefined) this.moveTo(fit);
  }

  /** Returns null if the call failed or the caller has left. The next call then goes to another node. */
  async call<T>(work: (node: GearmeshNode) => Promise<T>): Promise<T | null> {
    const { left } = this;
    const result = await Promise.race([this.node.attached(work).catch(() => null), left.then(() => null)]);
    if (result === null && this.left === left) this.moveTo();
    return result;
  }

  #others(): SimNode[] {
    const { nodes } = this.#cluster;
    const at = nodes.indexOf(this.node);
    return [...nodes.slice(at + 1), ...nodes.slice(0, at + 1)];
  }
}

/** A client, an uploading client and a worker that begin at one node, and record when they make progress. */
export class ProgressProbe {
  /** Virtual times of the successes. */
  readonly times = { submissions: [] as number[], uploads: [] as number[], starts: [] as number[] };
  /** Duration of each successful submission without an upload. */
  readonly durationsMs: number[] = [];
  readonly #cluster: SimCluster;
  #isStopped = false;

  constructor(cluster: SimCluster, first: SimNode) {
    this.#cluster = cluster;
    const all = [1, 2, 3].map(() => new Endpoint(cluster, first));
    void this.#repeat(() => this.#submit(all[0]!, 'submissions'));
    void this.#repeat(() => this.#submit(all[1]!, 'uploads'));
    void this.#work(all[2]!);
    void this.#repeat(async () => {
      for (const one of all) one.step();
    }).then(() => all[2]!.moveTo());
  }

  stop(): void {
    this.#isStopped = true;
  }

  async #repeat(work: () => Promise<void>): Promise<void> {
    while (!this.#isStopped) await Promise.all([work(), this.#cluster.world.sleep(STEP_MS)]);
  }

  async #submit(endpoint: Endpoint, kind: 'submissions' | 'uploads'): Promise<void> {
    const { world } = this.#cluster;
    const beganMs = world.now;
    const isDone = await endpoint.call(async (node) => {
      const payloadBlob = kind === 'uploads' ? await upload(node) : null;
      const spec = jobSpec({ id: node.newJobId(), payload: Buffer.alloc(0), payloadBlob, retentionMs: 200 });
      const [result] = await node.submit(NAMESPACE, [spec], { allOrNothing: false });
      return result!.error === null || null;
    });
    if (isDone === null) return;
    this.times[kind].push(world.now);
    if (kind === 'submissions') this.durationsMs.push(world.now - beganMs);
    else await world.sleep(STEP_MS);
  }

  #work(endpoint: Endpoint): Promise<void> {
    let known: WorkerSession | null = null;
    return this.#repeat(async () => {
      const { left, node } = endpoint;
      const leave = (): void => void (endpoint.left === left && endpoint.moveTo());
      const port: SessionPort = {
        assigned: (jobs) => {
          if (endpoint.left !== left) return;
          this.times.starts.push(this.#cluster.world.now);
          const result = { result: Buffer.alloc(0), resultBlob: null, resultContentType: '', dataCount: 0 };
          const outcomes = jobs.map(
            ({ job, token }) => ({ kind: 'complete', jobId: job.id, token, ...result }) as const,
          );
          // The cluster caps each grant at its limit of credits, so a worker must keep granting.
          const credit = CREDIT + this.times.starts.length;
          node.attached(() => known!.settle(outcomes, credit)).catch(leave);
        },
        leasesLost: () => {},
        cancelRequested: () => {},
        redirect: leave,
        drain: leave,
        closed: leave,
      };
      const functions = [{ name: 'f', concurrency: 0, runTimeoutMs: 0 }];
      await endpoint.call(async (api) => {
        const { clock } = node;
        const session = await (known === null
          ? api.openSession(
              { namespace: NAMESPACE, name: 'probe', functions, resumable: true, credit: 0 },
              port,
            )
          : api.attachSession({ session: known.id, secret: known.secret, heldTokens: [] }, port));
        if (endpoint.left === left) {
          known = session;
          session.credit(CREDIT);
        }
        await left;
        clock!.run(() => session.detach());
      });
    });
  }
}

async function upload(node: GearmeshNode): Promise<BlobRef> {
  const writer = await node.createBlob(-1, {});
  await writer.write(Buffer.from(node.newJobId()));
  return writer.finish();
}
