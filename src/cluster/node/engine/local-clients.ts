import { failuresDelivered } from '../../state/commands/jobs.js';
import { createBatchBuilder } from '../../state/index.js';
import type { Blobs } from '../blobs/blobs.js';
import { hangMsOf } from '../contract/options.js';
import type { KnownCluster } from '../known/known-cluster.js';
import type { MemoryRoom } from '../known/memory-room.js';
import type { StuckSlots } from '../known/stuck-slots.js';
import type { BatchRouter } from '../proposals/batch-router.js';
import { CommandBuffer } from '../proposals/command-buffer.js';
import { NodeRegistration } from '../proposals/node-registration.js';
import { ProposalQueue } from '../proposals/proposal-queue.js';
import { JobWatchers } from '../serving/job-watchers.js';
import { LiveData } from '../serving/live-data.js';
import { LocalEffects } from '../serving/local-effects.js';
import { Sessions } from '../serving/sessions.js';
import { Undelivered } from '../serving/undelivered.js';
import { WaitingClients } from '../serving/waiting-clients.js';
import type { EngineParts } from './engine-parts.js';
import type { EvictionLog } from './eviction-log.js';

export interface LocalClientsParts {
  readonly engine: EngineParts;
  readonly cluster: Pick<KnownCluster, 'peerNames'>;
  readonly blobs: Blobs;
  readonly memory: MemoryRoom;
  readonly stuck: StuckSlots;
  readonly evictionLog: EvictionLog;
  readonly router: () => Pick<BatchRouter, 'deliver' | 'leaderInReach'>;
  readonly isStopped: () => boolean;
  readonly scheduleTurn: () => void;
}

/** The clients and workers that are connected to this node, and the incarnation under which it proposes their commands. */
export class LocalClients {
  readonly #engine: EngineParts;
  readonly proposals: ProposalQueue;
  readonly registration: NodeRegistration;
  readonly liveData: LiveData;
  readonly undelivered: Undelivered;
  readonly sessions: Sessions;
  readonly jobWatchers: JobWatchers;
  readonly waiters: WaitingClients;
  readonly effects: LocalEffects;

  constructor({
    engine,
    cluster,
    blobs,
    memory,
    stuck,
    evictionLog,
    router,
    isStopped,
    scheduleTurn,
  }: LocalClientsParts) {
    this.#engine = engine;
    const { options, core } = engine;
    const { clock, log, observer, transport } = options;
    this.proposals = new ProposalQueue({
      core,
      builder: createBatchBuilder((ref) => blobs.claims.countOf(ref)),
      clock,
      log,
      observer,
      pendingBytesMax: options.pendingBytesMax,
      deliver: (incarnation, number, bytes) => router().deliver(incarnation, number, bytes),
      leaderInReach: () => router().leaderInReach,
      scheduleTurn,
    });
    this.registration = new NodeRegistration({
      options,
      proposals: this.proposals,
      deliver: (bytes) => {
        if (!isStopped()) router().deliver(0, 0, bytes);
      },
      registered: engine.ready,
    });
    this.liveData = new LiveData({
      clock,
      replayBytesMax: options.replayBytesMax,
      peers: () => cluster.peerNames.filter((name) => transport.isConnected(name)),
      send: (peer, bytes) => transport.send(peer, 'data', { type: 'events', bytes }),
    });
    const { proposals, liveData } = this;
    this.undelivered = new Undelivered(core, clock, proposals);
    this.sessions = new Sessions({
      undelivered: this.undelivered,
      core,
      clock,
      proposals,
      liveData,
      observer,
      blobs,
      memory,
      stuck,
      stallMs: hangMsOf(options.timings),
    });
    const delivered = new CommandBuffer(proposals, (failures) =>
      failuresDelivered(Array.from(failures, ([seq, revision]) => ({ seq, revision }))),
    );
    this.jobWatchers = new JobWatchers({
      core,
      clock,
      liveData,
      failureDelivered({ seq, revision }) {
        // The buffer adds up the values of a key, and a job can have several watchers.
        delivered.remove(seq);
        delivered.add(seq, revision);
      },
    });
    this.waiters = new WaitingClients(core, proposals);
    this.effects = new LocalEffects({
      log,
      proposals,
      sessions: this.sessions,
      jobWatchers: this.jobWatchers,
      liveData,
      blobs,
      deleting: (seq) => evictionLog.deleting(seq),
      sessionChanged: engine.sessionChanged,
      nodeUp: (name, nonce, incarnation) => this.registration.nodeUpApplied(name, nonce, incarnation),
      nodeRetired: (incarnation) => this.#nodeRetired(incarnation),
    });
  }

  /** Sends all unapplied batches to the leader again, and NodeUp if this node has no incarnation. */
  resend(): void {
    this.proposals.resendFrom(0);
    this.registration.proposeIfMissing();
  }

  /** Disconnects all workers and registers this node again. See `ProposalQueue.retire` for `applied`. */
  restartIncarnation(applied: 'none' | 'unknown'): void {
    this.proposals.retire(applied);
    this.waiters.reportAgain();
    this.sessions.disconnectAll();
    this.#engine.incarnationEnded();
    this.registration.registerAgain();
  }

  #nodeRetired(incarnation: number): void {
    if (incarnation !== this.proposals.incarnation || this.registration.leaving) return;
    this.#engine.options.log.warn('member.marked_down', { incarnation });
    this.restartIncarnation('none');
  }
}
