import type { Log } from '../../../shared/base/log.js';
import type { LogEvent } from '../../../shared/base/log-events.js';
import type { Clock, Timer } from '../../../shared/base/time/clock.js';
import type { Hello, PeerAddress } from '../../peer/types.js';
import { type Formation, type Member, readFormation } from '../known/members.js';
import { collectPromises, type FounderParts, proposeFormation, REQUEST_MS } from './founder.js';
import { checkProposal, configuredNames, type FormationPromise, founderOf } from './promise.js';

/** Interval between attempts to form or to join a cluster. */
const ROUND_MS = 100;
/**
 * Minimum time between two log lines of the same event. A node also waits this long for connections to open before it logs that
 * it has found no cluster.
 */
const LOG_INTERVAL_MS = 5_000;
const NO_ANSWER: Promise<unknown> = Promise.resolve(undefined);

export interface FormationParts extends FounderParts {
  readonly clock: Clock;
  readonly log: Log;
  readonly hello: (name: string) => Hello | null;
  /** The members of a cluster that has answered an announcement of this node; null if there is none. */
  readonly foundMembers?: () => readonly Member[] | null;
  /** Returns a text for the log that describes what can be recovered from the data that was set aside. */
  readonly remains?: () => Promise<string>;
  /** Rejects with the reason if this node must not found a cluster now. */
  readonly checkFounding?: () => Promise<void>;
}

/** The state of the other configured nodes. */
interface Others {
  /** Nodes that did not answer. */
  readonly missing: readonly string[];
  /** Maps the name of each node that belongs to a cluster to the id of that cluster. */
  readonly formed: ReadonlyMap<string, string>;
  /** Maps the name of each node that answered to its hello message. */
  readonly hellos: ReadonlyMap<string, Hello>;
}

/**
 * Forms a new cluster from empty disks, or lets an existing cluster add this disk. A new cluster forms only if every configured
 * peer answers and has an empty disk:
 *
 * 1. The node with the smallest name, the founder, proposes a cluster id and the members.
 * 2. All nodes store that proposal: the promise.
 * 3. The founder writes the cluster id into its own data directory. This decides the formation.
 * 4. The founder informs the others (commit). A node that misses the commit asks the members of the cluster.
 *
 * One list of peers can never form two clusters, because each cluster needs the promise of every disk, and a disk gives only one.
 * Only the founder may replace its proposal by a later one, because only the founder decides a formation, and knows that it has
 * not done so yet. If the founder's disk is lost, its decision is unknown. The promise then stays, and a log message explains
 * what to do.
 *
 * A node that is not among the configured peers, or whose data was set aside, neither proposes nor promises. An existing cluster can
 * add it.
 */
export class ClusterFormation {
  readonly #parts: FormationParts;
  #resolve: ((formation: Formation | null) => void) | null = null;
  #reject: ((error: Error) => void) | null = null;
  #timer: Timer | null = null;
  #busy = false;
  /** Monotonic ms at which each event was last logged. */
  #logged = new Map<LogEvent, number>();
  /** Monotonic ms at which the formation began, or at which a member of a cluster last answered. */
  #aloneSinceMs: number;
  #isEnded = false;
  /** Settles when the last task that was passed to `#serially` has ended. */
  #lastTask: Promise<unknown> = Promise.resolve();

  constructor(parts: FormationParts) {
    this.#parts = parts;
    this.#aloneSinceMs = parts.clock.monotonicMs();
  }

  /** Resolves once this directory belongs to a cluster; to null after `stop` or `joinBy`. Rejects if the disk fails. */
  run(): Promise<Formation | null> {
    return new Promise((resolve, reject) => {
      this.#resolve = resolve;
      this.#reject = reject;
      this.#round();
    });
  }

  /** Ends the formation without a result: `run` resolves to null. */
  stop(): void {
    this.#end();
    this.#resolve?.(null);
  }

  /**
   * Runs `check`, then `write`, and ends the formation. `write` must make this directory belong to a cluster. Rejects if the
   * directory belongs to a cluster already.
   */
  joinBy(check: () => Promise<void>, write: () => Promise<void>): Promise<void> {
    return this.#serially(async () => {
      this.#checkOpen();
      await check();
      await this.#failOnError(write());
      this.stop();
    });
  }

  #end(): void {
    this.#isEnded = true;
    this.#timer?.cancel();
  }

  /** Handles a request of a peer: `form.prepare`, `form.commit` or `adopt`. Rejects with the reason if this node refuses. */
  answer(topic: string, body: unknown): Promise<unknown> {
    return this.#serially(async () => {
      const formation = readFormation(body);
      if (formation === null) throw new Error('malformed formation');
      if (formation.clusterName !== this.#parts.clusterName) {
        throw new Error(`this node is configured for the cluster ${this.#parts.clusterName}`);
      }
      if (topic === 'adopt') await this.#join({ formation, adopted: true });
      else if (topic === 'form.prepare') await this.#promise(formation);
      else await this.#joinPromised(formation.clusterId);
      return { diskId: this.#parts.memory.diskId, level: formation.level };
    });
  }

  /** Stores the promise for this formation, or throws an error that explains the refusal. */
  async #promise(formation: Formation): Promise<void> {
    this.#checkOpen();
    if ((await checkProposal(this.#parts, formation)) === 'promised') return;
    await this.#failOnError(this.#parts.memory.promise(formation));
  }

  /** Joins the cluster that this disk has promised to join. Call it only to decide the formation, or after it was decided. */
  async #joinPromised(clusterId: string): Promise<void> {
    const promised = await this.#parts.memory.promised();
    if (promised?.formation.clusterId !== clusterId) {
      throw new Error(
        `this disk (${this.#parts.memory.diskId}) has not promised to join cluster ${clusterId}`,
      );
    }
    await this.#join(promised);
  }

  #round(): void {
    if (this.#isEnded) return;
    this.#timer = this.#parts.clock.setTimer(ROUND_MS, () => this.#round());
    if (this.#busy) return;
    this.#busy = true;
    this.#attempt()
      .catch((error: unknown) => {
        if (!this.#isEnded) this.#log('warn', 'formation.failed', { reason: (error as Error).message });
      })
      .finally(() => {
        this.#busy = false;
      });
  }

  async #attempt(): Promise<void> {
    const { peers, name, memory, requests } = this.#parts;
    const before = await memory.promised();
    const others = await this.#survey(peers.filter((peer) => peer.name !== name));
    if (this.#isEnded) return;
    const promisedId = before?.formation.clusterId;
    if ([...others.formed.values()].some((id) => id === promisedId)) {
      await this.#serially(() => this.#joinPromised(promisedId!));
      return;
    }
    const found = this.#parts.foundMembers?.()?.map((member) => member.name);
    if (others.formed.size > 0 || found !== undefined) {
      this.#aloneSinceMs = this.#parts.clock.monotonicMs();
      const aside = memory.aside === null ? {} : { aside: memory.aside };
      const formed = others.formed.size > 0 ? [...others.formed.keys()] : found;
      const command = `gearmesh cluster ${found?.includes(name) === false ? 'add' : 'replace'} ${name}`;
      this.#log('info', 'formation.cluster_exists', { formed, ...aside }, command);
      return;
    }
    if (peers.length > 0 && !peers.some((peer) => peer.name === name)) {
      if (this.#isAlone())
        this.#log('warn', 'formation.no_member', { peers: peers.map((peer) => peer.name) });
      return;
    }
    if (memory.aside !== null && before?.adopted !== true) {
      await this.#logSetAside(memory.aside, others);
      return;
    }
    if (before !== null && this.#isPromiseStuck(before, others)) return;
    if (others.missing.length > 0) {
      this.#log('info', 'formation.peers_missing', { missing: others.missing });
      return;
    }
    const founder = configuredNames(this.#parts)[0];
    if (founder !== name) {
      if (this.#isAlone()) this.#log('info', 'formation.founder_waiting', { founder });
      return;
    }
    await this.#parts.checkFounding?.();
    const listed = [...others.hellos.keys()];
    const formation = await proposeFormation(this.#parts, before?.formation, others.hellos);
    await this.#serially(() => this.#promise(formation));
    await collectPromises(requests, listed, formation);
    // Every disk has stored the promise. The next write decides the formation.
    await this.#serially(() => this.#joinPromised(formation.clusterId));
    for (const peer of listed) {
      requests.request(peer, 'form.commit', formation, REQUEST_MS).catch((error: unknown) => {
        this.#parts.log.warn('cluster.formation_pending', { peer, reason: (error as Error).message });
      });
    }
  }

  /** Asks all peers for their cluster id. The id in a hello message may be outdated, because it is sent only on connecting. */
  async #survey(peers: readonly PeerAddress[]): Promise<Others> {
    const missing: string[] = [];
    const formed = new Map<string, string>();
    const hellos = new Map<string, Hello>();
    await Promise.all(
      peers.map(async ({ name }) => {
        const hello = this.#parts.hello(name);
        const ask =
          hello === null ? NO_ANSWER : this.#parts.requests.request(name, 'form.decided', null, REQUEST_MS);
        const cluster = await ask.catch(() => undefined);
        if (typeof cluster === 'string') formed.set(name, cluster);
        if (hello === null || cluster === undefined) missing.push(name);
        else hellos.set(name, hello);
      }),
    );
    return { missing, formed, hellos };
  }

  /**
   * True if this disk has given a promise from which no new cluster can form, and logs what to do. There are two cases. Either
   * the founder is lost, because its disk was replaced or its node is no longer configured. Or the promise was given to an
   * existing cluster, which still has to add this disk.
   */
  #isPromiseStuck({ formation, adopted }: FormationPromise, others: Others): boolean {
    const { clusterId } = formation;
    if (adopted) {
      this.#log('info', 'formation.member_waiting', { clusterId });
      return true;
    }
    const founder = founderOf(formation);
    const { name, memory } = this.#parts;
    const now = founder.name === name ? memory.diskId : others.hellos.get(founder.name)?.diskId;
    const listed = configuredNames(this.#parts).includes(founder.name);
    if (now === founder.diskId || (now === undefined && listed)) return false;
    this.#log('error', 'formation.founder_lost', {
      clusterId,
      founder: founder.name,
      promised: founder.diskId,
      found: now ?? null,
      missing: others.missing,
    });
    return true;
  }

  /** Makes this directory belong to the cluster and ends the formation. */
  async #join(promised: FormationPromise): Promise<void> {
    const { formation } = promised;
    this.#checkOpen();
    await this.#failOnError(this.#parts.memory.join(promised));
    this.#end();
    this.#parts.log.info('cluster.joined', {
      cluster: formation.clusterName,
      clusterId: formation.clusterId,
      members: formation.members.map((m) => m.name),
    });
    this.#resolve?.(formation);
  }

  /** Ends the formation if a write fails, because it is then unknown whether the disk has the promise. */
  async #failOnError(work: Promise<void>): Promise<void> {
    try {
      await work;
    } catch (error) {
      if (!this.#isEnded) this.#reject?.(error as Error);
      this.#end();
      throw error;
    }
  }

  #checkOpen(): void {
    if (this.#isEnded) throw new Error('this node already belongs to a cluster');
  }

  /** Runs `work` after all earlier tasks have ended. Used for tasks that read the stored promise and then change it. */
  #serially<T>(work: () => Promise<T>): Promise<T> {
    const result = this.#lastTask.then(work);
    this.#lastTask = result.catch(() => {});
    return result;
  }

  /** True if no member of a cluster has answered for 5 s, which is enough time for connections to open. */
  #isAlone(): boolean {
    return this.#parts.clock.monotonicMs() - this.#aloneSinceMs >= LOG_INTERVAL_MS;
  }

  /** Logs what to do if the data of this node was set aside and no member of its cluster can be reached. */
  async #logSetAside(aside: string, { missing }: Others): Promise<void> {
    const { name, remains } = this.#parts;
    if (!this.#isAlone() || !this.#isDue('formation.data_set_aside')) return;
    const fields = remains === undefined ? {} : { remains: await remains() };
    const remedy =
      `if the other nodes have a leader, run "gearmesh cluster replace ${name}"; if a majority lost its data, compare the ` +
      `nodes with "gearmesh cluster recover ${name}"`;
    this.#log('error', 'formation.data_set_aside', { aside, missing, ...fields }, remedy);
  }

  /** False within 5 s of the last log line of this event. */
  #isDue(event: LogEvent): boolean {
    const loggedMs = this.#logged.get(event) ?? Number.NEGATIVE_INFINITY;
    return this.#parts.clock.monotonicMs() - loggedMs >= LOG_INTERVAL_MS;
  }

  #log(level: 'info' | 'warn' | 'error', event: LogEvent, fields: object, detail?: string): void {
    if (!this.#isDue(event)) return;
    this.#logged.set(event, this.#parts.clock.monotonicMs());
    this.#parts.log[level](event, fields, detail);
  }
}
