import { sleep } from '../../../shared/base/time/clock.js';
import type { DataDirectory } from '../../storage/index.js';
import type { NodeOptions } from '../contract/options.js';
import type { Booted } from '../engine/boot.js';
import type { PeerRequests } from '../replication/peer-requests.js';

/** Delay between two requests. */
const RETRY_MS = 1_000;
/** Time limit of the request for the replacement. The answer comes only after this node has caught up and has its vote. */
const ANSWER_MS = 600_000;
/** Name of a note in the data directory. The note records that the node set its data aside because its state had diverged. */
const NOTE = 'return';

interface Note {
  readonly clusterId: string;
  /** True once the node votes again or must stop for good. Then it no longer requests its replacement. */
  readonly done: boolean;
  /** Reason why the node must not use the data in the directory; '' if it may. */
  readonly refusal: string;
}

export interface SelfReplacementParts {
  readonly options: NodeOptions;
  readonly directory: DataDirectory;
  readonly requests: PeerRequests;
  /** Names of the other nodes that this node knows. */
  readonly names: () => readonly string[];
  readonly booted: () => Booted | null;
  readonly isStopped: () => boolean;
}

/**
 * Replaces the disk of this node when its state differs from the majority's. Neither this state nor the log can be trusted, so
 * all data is set aside, that is, moved to another folder for examination. The node then joins again with a new disk id, first as
 * a learner. The steps are those of `gearmesh cluster replace`, but the node requests them itself.
 */
export class SelfReplacement {
  readonly #parts: SelfReplacementParts;
  #isRequesting = false;

  constructor(parts: SelfReplacementParts) {
    this.#parts = parts;
  }

  /**
   * Sets the data aside and gives the directory a new disk id. The engine must already be stopped. `index`: log index at which
   * the state differs. Rejects if the state was already rebuilt from the other nodes once, whether or not the node has regained
   * its vote. A second difference shows that the stored data is not the cause, so the node must stop.
   */
  async setAside(index: number): Promise<void> {
    const { directory, options } = this.#parts;
    const what = `the state of this node differs from the majority's at index ${index}`;
    const clusterId = directory.identity.cluster!.id;
    const before = await this.#note();
    if (before?.clusterId === clusterId) {
      const refusal =
        `${what}, again after it was rebuilt from the other nodes: this node stops. The cause is its program or its ` +
        'machine, not its data: compare the versions of all nodes and check the memory. Then empty the data directory, ' +
        `start the node and run: gearmesh cluster replace ${options.name}`;
      await this.#write({ clusterId, done: true, refusal });
      throw new Error(refusal);
    }
    const note: Note = { clusterId, done: false, refusal: '' };
    const aside = await directory.setAside({ [NOTE]: note });
    options.log.error('state.set_aside', { aside, index });
  }

  /**
   * Starts to request the replacement of the old disk by this one, if that is not done yet. Rejects if the data in the directory
   * must not be used.
   */
  async resume(): Promise<void> {
    const note = await this.#note();
    if (note !== null && note.refusal !== '') throw new Error(note.refusal);
    if (note === null || note.done || this.#isRequesting) return;
    this.#isRequesting = true;
    this.#requestReplacement(note)
      .catch((error: unknown) => {
        if (!this.#parts.isStopped()) this.#parts.options.onFatal(error as Error);
      })
      .finally(() => {
        this.#isRequesting = false;
      });
  }

  async #requestReplacement(note: Note): Promise<void> {
    const { options, requests, isStopped } = this.#parts;
    for (let attempt = 0; !isStopped(); attempt++) {
      const peers = this.#peers(note.clusterId);
      const peer = peers[attempt % Math.max(1, peers.length)];
      if (peer !== undefined) {
        await requests.request(peer, 'replace', { name: options.name }, ANSWER_MS).catch((error: unknown) => {
          options.log.debug('state.readmission_pending', { peer, reason: (error as Error).message });
        });
      }
      if (isStopped()) return;
      if (this.#isVoter()) return this.#write({ ...note, done: true });
      await sleep(options.clock, RETRY_MS);
    }
  }

  /** Names of the connected nodes of the cluster to which this node belonged. */
  #peers(clusterId: string): string[] {
    const { transport } = this.#parts.options;
    return this.#parts
      .names()
      .filter((name) => transport.isConnected(name) && transport.hello(name)?.clusterId === clusterId);
  }

  #isVoter(): boolean {
    const booted = this.#parts.booted();
    return booted?.consensus.status().membership.voters.includes(booted.raftId) === true;
  }

  async #note(): Promise<Note | null> {
    const value = await this.#parts.directory.readNote(NOTE);
    if (typeof value !== 'object' || value === null) return null;
    const { clusterId, done, refusal } = value as Record<string, unknown>;
    if (typeof clusterId !== 'string' || typeof done !== 'boolean') return null;
    return { clusterId, done, refusal: typeof refusal === 'string' ? refusal : '' };
  }

  #write(note: Note): Promise<void> {
    return this.#parts.directory.writeNote(NOTE, note);
  }
}
