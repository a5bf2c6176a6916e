import type { CallOptions, NodeApi } from '../../../src/cluster/node/index.js';
import { GearmeshError } from '../../../src/cluster/state/errors.js';
import type { Fate, HistoryEvent } from '../../checker/history.js';
import type { Recorder } from '../../checker/recorder.js';
import type { Gates, Login } from '../access/gates.js';
import type { SimCluster, SimNode } from '../cluster.js';
import type { Load } from '../plan.js';
import type { SeededRandom } from '../random.js';
import { SimRoom } from '../room.js';
import { EPOCH_WALL_MS, type World } from '../world.js';
import { Ledger } from './ledger.js';
import type { Profile } from './profile.js';
import { lineOf } from './text.js';

/**
 * Time limit of a call, in milliseconds. After this time the call is aborted at the node, which may still reply. The caller gives
 * up `REPLY_GRACE_MS` later.
 */
const CALL_MS = 4_000;
const REPLY_GRACE_MS = 500;
/** Probability that a job waits for room, in permille, and the longest times of such a wait. */
const FULL_PERMILLE = 50;
const ROOM_MS = [20, 200, 2_000];
/**
 * Longest time that a worker takes for a job after the load has ended, in milliseconds. In most runs, workers are
 * faster than that in any case.
 */
const QUIET_WORK_MS = 120;

/** Functions of the load `ahead`. Their jobs have no keys, and take a few milliseconds. Only the last has a worker that reserves. */
export const QUICK_FUNCTIONS = ['thumb', 'crop'];

/** Result of a call, as its caller knows it. */
export interface Reply<T> {
  readonly node: string;
  readonly begin: number;
  /** Virtual time of the reply; null if none came. */
  readonly end: number | null;
  readonly fate: Fate;
  /** Error code; '' without an error. */
  readonly error: string;
  /** Returned value; null unless the call succeeded. */
  readonly value: T | null;
}

/** State shared by all clients and workers of a run. */
export class WorkloadContext {
  readonly cluster: SimCluster;
  readonly profile: Profile;
  readonly loads: readonly Load[];
  readonly random: SeededRandom;
  readonly ledger = new Ledger();
  /** `finishing`: no new work begins, and workers no longer fail on purpose. */
  phase: 'active' | 'finishing' | 'ended' = 'active';
  /** Null in a run without access control. */
  gates: Gates | null = null;
  /** Number of calls by clients and workers. */
  operations = 0;
  readonly errors: string[] = [];
  /** Violated guarantees that a history does not show. */
  readonly violations: string[] = [];
  /** Ids of all jobs that a worker received. */
  readonly leased = new Set<string>();
  /** Virtual time at which each lease token was first seen. */
  readonly tokens = new Map<number, number>();
  readonly #recorder: Recorder;
  readonly #pending = new Set<() => void>();

  constructor(
    cluster: SimCluster,
    recorder: Recorder,
    random: SeededRandom,
    profile: Profile,
    loads: readonly Load[],
  ) {
    this.loads = loads;
    this.cluster = cluster;
    this.#recorder = recorder;
    this.random = random;
    this.profile = profile;
  }

  get world(): World {
    return this.cluster.world;
  }

  /** Current time of a correct wall clock, in milliseconds since the Unix epoch. */
  get wall(): number {
    return EPOCH_WALL_MS + Math.floor(this.world.now);
  }

  /**
   * Longest time that a worker takes for a job now, in milliseconds. It is shorter after the load has ended, because some
   * runs have minutes of work left by then. The checks measure whether the cluster assigns all jobs in time, not how fast
   * workers are.
   */
  get workMs(): number {
    const { workMs } = this.profile;
    return this.phase === 'active' ? workMs : Math.min(workMs, QUIET_WORK_MS);
  }

  /** True while no node has loaded its state. Users with scenarios of their own begin none then. */
  get isOutage(): boolean {
    return !this.cluster.nodes.some(({ node }) => node?.booted);
  }

  /** True under the load `repair`. */
  get repairs(): boolean {
    return this.loads.includes('repair');
  }

  /** Empty without the load `ahead`. */
  get quickFunctions(): readonly string[] {
    return this.loads.includes('ahead') ? QUICK_FUNCTIONS : [];
  }

  /** Returns the room of a session or call. Without the load `room`, it is never full. */
  roomAt(node: SimNode, random: SeededRandom): SimRoom {
    const isFull = (): boolean =>
      this.phase === 'active' && this.loads.includes('room') && random.chance(FULL_PERMILLE);
    return new SimRoom(node, () => (isFull() ? random.between(1, random.pick(ROOM_MS)) : 0));
  }

  /** True if a running node has reached this feature level. Other nodes may still lag. */
  hasLevel(level: number): boolean {
    return this.cluster.nodes.some(({ node }) => (node?.booted?.core.level ?? 0) >= level);
  }

  record(event: HistoryEvent): void {
    this.#recorder.note(event);
    this.world.note(lineOf(event));
  }

  recordLease(job: string, token: number): void {
    this.leased.add(job);
    if (!this.tokens.has(token)) this.tokens.set(token, this.world.now);
  }

  /** Runs work in the background. An error in it is a defect of the workload. */
  runInBackground(user: string, work: Promise<unknown>): void {
    work.catch((error: unknown) => {
      this.errors.push(`${user}: ${error instanceof Error ? (error.stack ?? error.message) : String(error)}`);
    });
  }

  /** Picks a node that accepts connections, also a removed one. Null if there is none. */
  pickNode(random: SeededRandom): SimNode | null {
    const up = this.cluster.machines.filter((node) => node.up);
    return up.length === 0 ? null : random.pick(up);
  }

  /**
   * Makes one call to a node. `onReply` is called exactly once: when the reply arrives, the connection breaks, the caller gives
   * up, or the run ends. `by`: the name of a client or worker, the login of another caller, or null for a call on an open session.
   */
  call<T>(
    by: string | Login | null,
    target: SimNode,
    work: (node: NodeApi, call: CallOptions) => Promise<T>,
    onReply: (reply: Reply<T>) => void,
    ms = CALL_MS,
  ): Promise<Reply<T>> {
    const { world, gates } = this;
    const begin = world.now;
    if (by === null || typeof by === 'string') this.operations += 1;
    return new Promise((resolve, reject) => {
      const aborting = new AbortController();
      // A paused process does not notice the timeout, so the caller has a second timer.
      const abort = () => target.attached(async () => aborting.abort()).catch(() => {});
      const deadline = world.after(ms, abort);
      const giveUp = world.after(ms + REPLY_GRACE_MS, () => end('unknown', '', null, false));
      const abandon = (): void => end('unknown', '', null, false);
      const end = (fate: Fate, error: string, value: T | null, answered: boolean): void => {
        if (!this.#pending.delete(abandon)) return;
        deadline.cancel();
        giveUp.cancel();
        const reply = { node: target.name, begin, end: answered ? world.now : null, fate, error, value };
        try {
          onReply(reply);
          resolve(reply);
        } catch (thrown) {
          reject(thrown as Error);
        }
      };
      this.#pending.add(abandon);
      const run = (api: NodeApi): Promise<T> => work(api, { signal: aborting.signal });
      target
        .attached((node) => (gates === null || by === null ? run(node) : gates.enter(by, target, run)))
        .then(
          (value) => end('done', '', value, true),
          (error: unknown) => {
            if (!(error instanceof GearmeshError)) {
              if (!isConnectionError(error))
                this.violations.push(
                  `${target.name} failed with an unexpected error: ${(error as Error).stack ?? String(error)}`,
                );
              abandon();
              return;
            }
            if (error.code === 'INTERNAL')
              this.violations.push(`${target.name} returned an internal error: ${error.message}`);
            end(error.outcome === 'NOT_APPLIED' ? 'not-applied' : 'unknown', error.code, null, true);
          },
        );
    });
  }

  /** Like `call`, to a random node. Returns null if no node is running. */
  async callAnyNode<T>(
    by: string,
    random: SeededRandom,
    work: (node: NodeApi, call: CallOptions) => Promise<T>,
    onReply: (reply: Reply<T>) => void,
  ): Promise<Reply<T> | null> {
    const target = this.pickNode(random);
    return target === null ? null : this.call(by, target, work, onReply);
  }

  /** Abandons all pending calls. */
  abandonCalls(): void {
    for (const abandon of [...this.#pending]) abandon();
  }
}

function isConnectionError(error: unknown): boolean {
  return error instanceof Error && /^connection (lost|refused)$/.test(error.message);
}

/** Callback for calls whose result is not recorded. */
export function ignoreReply(): void {}
