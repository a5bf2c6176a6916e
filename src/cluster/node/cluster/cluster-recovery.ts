import { sleep } from '../../../shared/base/time/clock.js';
import type { Membership } from '../../consensus/types.js';
import { GearmeshError } from '../../state/errors.js';
import type { DataDirectory } from '../../storage/index.js';
import type { RecoveryChoice } from '../contract/cluster.js';
import type { CallOptions, Recovery } from '../contract/interface.js';
import type { NodeOptions } from '../contract/options.js';
import type { RunningEngine } from '../engine/running.js';
import type { PeerRequests } from '../replication/peer-requests.js';
import type { ClusterFormation } from './formation.js';
import { writeRecovered } from './recovered-disk.js';
import {
  type DataFolders,
  REVOCATIONS_LOST,
  reasonUnusable,
  type Salvaged,
  salvage,
  summaryOf,
} from './salvage.js';

/** Interval between checks while this node waits. */
const POLL_MS = 50;
/** Time without a working cluster before a recovery is allowed. In this time other nodes can connect and elect a leader. */
const ALONE_MS = 5_000;
/** Time for another node to connect, or to answer a request. */
const REQUEST_MS = 5_000;
/** Time for a node to connect again after its disk id has changed. */
const RECONNECT_MS = 30_000;
/** Time for another node to recover. */
const RECOVER_MS = 3_600_000;
/** Time for this node to set its data aside, and to restore and lead the new cluster. */
const RESTART_MS = 600_000;

export interface ClusterRecoveryParts {
  readonly options: NodeOptions;
  readonly directory: DataDirectory;
  /** Names of the configured nodes and of the members. */
  readonly names: () => readonly string[];
  readonly requests: () => PeerRequests;
  /** Null while no engine runs, for example before the node belongs to a cluster. */
  readonly running: () => RunningEngine | null;
  /** Null unless the node waits to form or join a cluster. */
  readonly formation: () => ClusterFormation | null;
  /** Stops the engine and sets its data aside. The node then waits to join a cluster, like one with an empty disk. */
  readonly restartEmpty: () => void;
}

/** A confirmed recovery. */
interface Request {
  readonly id: string;
  readonly result: Promise<Recovery>;
}

/**
 * Continues a cluster from the data of one node after a majority of the disks was lost or damaged: as a new cluster with this
 * node as its only voter. Only an operator starts a recovery, because another node may have newer data, and nodes that cannot
 * be reached may still run.
 */
export class ClusterRecovery {
  readonly #parts: ClusterRecoveryParts;
  /** Monotonic ms at which the node last began to wait for a cluster. */
  #aloneSinceMs: number;
  /** The formation to which `#aloneSinceMs` belongs. */
  #formation: ClusterFormation | null = null;
  /** The newest confirmed request. The node that forwarded it sends it again after a lost connection. */
  #request: Request | null = null;
  /**
   * Id of the new cluster during a recovery, else null. While it is set, this node reports to other nodes that it belongs to the
   * new cluster.
   */
  #clusterId: string | null = null;
  /** Result of `remains`, and the directory that it describes. */
  #advice: { readonly of: string | null; readonly text: Promise<string> } | null = null;
  /** Resolves when the files of the last `#salvage` are closed. */
  #lastRead: Promise<void> = Promise.resolve();

  constructor(parts: ClusterRecoveryParts) {
    this.#parts = parts;
    this.#aloneSinceMs = parts.options.clock.monotonicMs();
  }

  get clusterId(): string | null {
    return this.#clusterId;
  }

  /** Reports what the data of node `name` contains. With `confirm` it continues the cluster from that data. */
  async recover(name: string, confirm: boolean, call: CallOptions & RecoveryChoice): Promise<Recovery> {
    const { options, requests } = this.#parts;
    const { clock, transport } = options;
    const id = Buffer.from(options.random.bytes(16)).toString('hex');
    const body = { id, confirm, tokens: call.tokens };
    if (name === options.name) return this.answer(body);
    const names = new Set(this.#parts.names());
    if (!names.has(name)) {
      throw new GearmeshError('NOT_FOUND', {
        message: `node ${name} not found; nodes are ${[...names].sort().join(', ')}`,
      });
    }
    let until = clock.monotonicMs() + REQUEST_MS;
    let outcome: 'NOT_APPLIED' | 'UNKNOWN' = 'NOT_APPLIED';
    while (clock.monotonicMs() < until) {
      if (call.signal?.aborted === true) throw new GearmeshError('CANCELLED', { outcome });
      if (transport.isConnected(name)) {
        try {
          return (await requests().request(name, 'recover', body, RECOVER_MS, call)) as Recovery;
        } catch (error) {
          // The connection breaks when the node gets its new disk id. The repeated request finds the recovery that is running.
          const isLost = error instanceof GearmeshError && error.code === 'OUTCOME_UNKNOWN';
          if (!isLost) throw error;
          if (confirm) outcome = 'UNKNOWN';
          until = clock.monotonicMs() + RECONNECT_MS;
        }
      }
      await sleep(clock, POLL_MS);
    }
    throw new GearmeshError(outcome === 'UNKNOWN' ? 'OUTCOME_UNKNOWN' : 'WRONG_STATE', {
      message: `${name} cannot be reached from ${options.name}: start it, or name its own address with --endpoint`,
      outcome,
    });
  }

  /** Handles a request to recover this node, possibly forwarded by another node. */
  answer(body: unknown): Promise<Recovery> {
    const { id, confirm, tokens } = (body ?? {}) as Record<string, unknown>;
    if (typeof id !== 'string' || typeof confirm !== 'boolean') throw new Error('malformed recovery request');
    if (!confirm) return this.#show();
    if (this.#request?.id !== id) {
      if (this.#clusterId !== null)
        throw refused(`a recovery of ${this.#parts.options.name} is already running`);
      this.#request = {
        id,
        result: this.#recover(tokens === 'keep' || tokens === 'drop' ? tokens : undefined),
      };
    }
    return this.#request.result;
  }

  /**
   * Returns a text for the log: what a recovery from the data that was set aside would restore. That data never changes, so it is
   * read once.
   */
  remains(): Promise<string> {
    const { options, directory } = this.#parts;
    const { setAside } = directory.identity;
    if (this.#advice?.of !== setAside) {
      this.#advice = { of: setAside, text: this.#advise(`gearmesh cluster recover ${options.name}`) };
    }
    return this.#advice.text;
  }

  async #advise(command: string): Promise<string> {
    try {
      const salvaged = await this.#salvage();
      await salvaged.close();
      const { remains } = salvaged;
      return [`${command} would bring back ${summaryOf(remains)}`, ...remains.losses].join('; ');
    } catch (error) {
      return `${command} cannot restore anything: ${(error as Error).message}`;
    }
  }

  /** Returns what a recovery of this node would restore, without changing anything. */
  async #show(): Promise<Recovery> {
    let others: readonly string[] = [];
    const refusals: string[] = [];
    try {
      others = await this.#checkAlone();
    } catch (error) {
      // A node without a cluster still shows its data, so that the operator can compare it with that of other nodes. The reason
      // why a recovery would be refused is listed with the losses.
      if (this.#parts.formation() === null || !(error instanceof GearmeshError)) throw error;
      refusals.push(error.message);
    }
    const salvaged = await this.#salvage();
    await salvaged.close();
    const shown = this.#recovery(salvaged, '', 0);
    const givenUp = others.map(
      (name) => `the data of ${name} would be discarded: compare it with "gearmesh cluster recover ${name}"`,
    );
    const { transport } = this.#parts.options;
    const away = shown.others.filter((name) => !transport.isConnected(name)).join(' and ');
    if (away !== '') {
      givenUp.push(
        `${away} cannot be reached: any data there would be discarded, so start nodes with data first`,
      );
    }
    return { ...shown, losses: [...shown.losses, ...givenUp, ...refusals] };
  }

  /** Continues the cluster from the data of this node. Resolves once this node leads the new cluster. */
  async #recover(tokens: RecoveryChoice['tokens']): Promise<Recovery> {
    const { options, directory, running, formation, restartEmpty } = this.#parts;
    const clusterId = Buffer.from(options.random.bytes(16)).toString('hex');
    this.#clusterId = clusterId;
    try {
      const others = (await this.#checkAlone()).join(' and ');
      if (others !== '') {
        throw refused(
          `${others} can be reached and still has data of this cluster: compare it with "gearmesh cluster recover NODE", ` +
            `then stop ${others} and run the same command again`,
        );
      }
      let salvaged = await this.#salvage();
      if (salvaged.mayLackRevocations && tokens === undefined) {
        await salvaged.close();
        throw refused(
          `${REVOCATIONS_LOST}: add --keep-tokens and repeat those revocations, or add --drop-tokens to delete all API tokens`,
        );
      }
      const areTokensDropped = tokens === 'drop';
      const now = running();
      if (now !== null) {
        await salvaged.close();
        // Reading the data may have taken minutes, and other nodes may be connected again.
        if (this.#checkLeaderless(now, ALONE_MS).length > 0)
          throw refused('other nodes are connected again: run the same command again');
        restartEmpty();
        await this.#until(() => formation() !== null);
        salvaged = await this.#salvage();
      }
      try {
        await formation()!.joinBy(
          () => this.#checkOthers(),
          () =>
            writeRecovered(options, directory, salvaged, { clusterId, areTokensDropped }, () =>
              this.#checkOthers(),
            ),
        );
      } finally {
        await salvaged.close();
      }
      const { lostEntries, lostJobsMax, lostSchedulesMax } = salvaged.remains;
      options.log.warn(
        'cluster.recovered',
        { clusterId, lostEntries, lostJobsMax, lostSchedulesMax },
        summaryOf(salvaged.remains),
      );
      await this.#until(() => running()?.engine.acceptsBatches === true);
      return {
        ...this.#recovery(salvaged, clusterId, running()!.booted.core.appliedIndex),
        areTokensDropped,
      };
    } finally {
      this.#clusterId = null;
    }
  }

  #recovery({ remains, members }: Salvaged, clusterId: string, revision: number): Recovery {
    const { name, advertised } = this.#parts.options;
    const others = members.map((member) => member.name).filter((other) => other !== name);
    return {
      node: name,
      ...remains,
      summary: summaryOf(remains),
      grpc: advertised.grpc,
      others: others.sort(),
      clusterId,
      revision,
    };
  }

  /**
   * Reads the data to recover. First waits until earlier reads are closed, because all reads share one folder for spilled jobs.
   */
  async #salvage(): Promise<Salvaged> {
    const before = this.#lastRead;
    let markClosed = (): void => {};
    this.#lastRead = new Promise((resolve) => {
      markClosed = resolve;
    });
    await before;
    try {
      const salvaged = await this.#read();
      return { ...salvaged, close: () => salvaged.close().finally(markClosed) };
    } catch (error) {
      markClosed();
      throw error;
    }
  }

  /** Tries all folders with data, and returns the usable data with the highest log index. */
  async #read(): Promise<Salvaged> {
    const { options, running } = this.#parts;
    const { name } = options;
    if (running() === null && this.#parts.directory.identity.setAside === null) {
      throw refused(`${name} has nothing to recover: its disk is empty, and no damaged data was set aside`);
    }
    const reasons: string[] = [];
    let best: { readonly folders: DataFolders; readonly index: number } | null = null;
    const all = await this.#folders();
    for (const folders of all) {
      try {
        const salvaged = await salvage(options, folders);
        if (all.length === 1) return salvaged;
        await salvaged.close();
        const { index } = salvaged.remains;
        if (best === null || index > best.index) best = { folders, index };
      } catch (error) {
        const reason = reasonUnusable(error);
        if (reason === null) throw error;
        reasons.push(reason);
      }
    }
    if (best !== null) return salvage(options, best.folders);
    throw refused(
      `the data of ${name} cannot be used: ${reasons.join('; ')}. Another node may have better data: gearmesh cluster ` +
        'recover NODE',
    );
  }

  /**
   * Returns the folders with the current data of this node, and those with data that was set aside. A node that is being replaced
   * may have no other data than the data that it set aside.
   */
  async #folders(): Promise<DataFolders[]> {
    const { directory, running } = this.#parts;
    const { path, blobsPath: blobs, recoverySpillPath: spill } = directory;
    const from = (await directory.setAsideFolders()).map((name) => `${path}/${name}`);
    if (running() !== null) from.unshift(path);
    return from.map((one) => ({
      wal: `${one}/wal`,
      snapshots: `${one}/snapshots`,
      blobs,
      spill,
    }));
  }

  /**
   * Waits until this node has had no working cluster for 5 s, and throws if it has one. Returns the other connected nodes that
   * have data of the same cluster. They are too few to elect a leader.
   */
  async #checkAlone(): Promise<readonly string[]> {
    const { options, running, formation } = this.#parts;
    const { clock, name } = options;
    const began = clock.monotonicMs();
    for (let others: readonly string[] = []; ; ) {
      const now = running();
      const isBusy = now === null && formation() === null;
      if (isBusy && clock.monotonicMs() - began > ALONE_MS) {
        throw refused(`${name} is starting or stopping: try again in a moment`);
      }
      if (now !== null) others = this.#checkLeaderless(now, clock.monotonicMs() - began);
      else if (!isBusy) await this.#checkOthers();
      if (formation() !== this.#formation) {
        this.#formation = formation();
        this.#aloneSinceMs = clock.monotonicMs();
      }
      const aloneMs = now === null ? clock.monotonicMs() - this.#aloneSinceMs : now.engine.leaderlessMs;
      if (aloneMs >= ALONE_MS && !isBusy) return others;
      await sleep(clock, POLL_MS);
    }
  }

  /** For a node without a cluster: throws if a connected node belongs to one. */
  async #checkOthers(): Promise<void> {
    const { options, requests } = this.#parts;
    const { name, transport } = options;
    for (const peer of this.#parts.names()) {
      if (peer === name || !transport.isConnected(peer)) continue;
      const cluster = await requests()
        .request(peer, 'form.decided', null, REQUEST_MS)
        .catch(() => null);
      if (typeof cluster !== 'string') continue;
      throw refused(
        `${peer} belongs to the cluster ${cluster} and has its data: bring ${name} back with ` +
          `"gearmesh cluster replace ${name}", or, if ${peer} has no leader, use "gearmesh cluster recover ${peer}"`,
      );
    }
  }

  /**
   * Returns the other connected members. Throws if the connected voters can elect a leader. `sinceMs`: time since the check
   * began, ms. From 5 s on, the method also throws if this node still has a leader. Such a leader must have a majority, or it
   * would have stepped down by then.
   */
  #checkLeaderless({ engine, booted }: RunningEngine, sinceMs: number): readonly string[] {
    const { name, transport } = this.#parts.options;
    const inReach = new Map([[booted.raftId, name]]);
    for (const member of engine.members) {
      const hello = transport.isConnected(member.name) ? transport.hello(member.name) : null;
      // A member that was started with an empty disk has another disk id and no vote.
      if (hello !== null && hello.diskId === member.diskId) inReach.set(member.raftId, member.name);
    }
    const canVote = canElect(booted.consensus.status().membership, [...inReach.keys()]);
    const all = [...inReach.values()].sort();
    if (!canVote && (engine.leaderlessMs > 0 || sinceMs < ALONE_MS)) return all.filter((one) => one !== name);
    throw refused(
      engine.leaderName === ''
        ? `${all.join(' and ')} can elect a leader: no recovery is needed`
        : `${name} belongs to a working cluster with the leader ${engine.leaderName}: no recovery is needed`,
    );
  }

  async #until(condition: () => boolean): Promise<void> {
    const { clock, name } = this.#parts.options;
    const end = clock.monotonicMs() + RESTART_MS;
    while (!condition()) {
      if (clock.monotonicMs() > end) {
        throw new GearmeshError('WRONG_STATE', {
          message: `${name} has not started the new cluster in time: see its log, then run the same command again`,
          outcome: 'UNKNOWN',
        });
      }
      await sleep(clock, POLL_MS);
    }
  }
}

/** True if these nodes are a majority of the voters; during a change of the membership, of both sets of voters. */
function canElect({ voters, outgoing }: Membership, ids: readonly number[]): boolean {
  return [voters, outgoing].every((set) => {
    const there = set.filter((id) => ids.includes(id)).length;
    return set.length === 0 || there * 2 > set.length;
  });
}

function refused(message: string): GearmeshError {
  return new GearmeshError('WRONG_STATE', { message });
}
