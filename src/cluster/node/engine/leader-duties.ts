import { ICU_ZONE_DATA } from '../../../shared/base/time/zone-data.js';
import { nodeDown, nodeStalled, raiseLevel } from '../../state/commands/cluster.js';
import type { Command } from '../../state/commands/declare.js';
import { setZone } from '../../state/commands/zone.js';
import type { BatchBuilder } from '../../state/interface.js';
import { SERVED_LEVEL } from '../../state/levels.js';
import type { Blobs } from '../blobs/blobs.js';
import type { KnownCluster } from '../known/known-cluster.js';
import type { MemoryRoom } from '../known/memory-room.js';
import type { StatusBoard } from '../known/status.js';
import { Placement } from '../members/placement.js';
import { Roster } from '../members/roster.js';
import type { ProposalQueue } from '../proposals/proposal-queue.js';
import { proposeCommand } from '../proposals/propose.js';
import { FeatureLevels, supportedLevel } from '../replication/feature-levels.js';
import { CleanUp } from './clean-up.js';
import type { EngineParts } from './engine-parts.js';
import { Supervisor } from './supervisor.js';
import { ZoneRefresh } from './zone-refresh.js';

export interface LeaderDutiesParts {
  readonly engine: EngineParts;
  readonly board: StatusBoard;
  readonly memory: MemoryRoom;
  readonly proposals: ProposalQueue;
  readonly cluster: KnownCluster;
  readonly blobs: Pick<Blobs, 'statistics'>;
  readonly scheduleTurn: () => void;
}

/**
 * Tasks of the leader for the whole cluster besides writing the log: it marks failed nodes as down, completes changes of
 * the membership, raises the feature level, removes unused functions and updates time zones.
 */
export class LeaderDuties {
  readonly levels: FeatureLevels;
  readonly roster: Roster;
  readonly #placement: Placement;
  readonly #supervisor: Supervisor;
  readonly #cleanUp: CleanUp;
  readonly #zones: ZoneRefresh;
  readonly #commitIndex: () => number;

  constructor({ engine, board, memory, proposals, cluster, blobs, scheduleTurn }: LeaderDutiesParts) {
    const { options, core, consensus } = engine;
    const { clock, log, timings, transport } = options;
    this.#commitIndex = () => consensus.status().commit;
    // Drop the command if this node is no longer the leader when the batch is encoded: the next leader decides for itself, and
    // may run an older version.
    const decide = (command: Command): void => {
      const encode = (builder: BatchBuilder): void => {
        if (cluster.leaderName === cluster.ownName) command.encode(builder);
      };
      void proposeCommand(proposals, { ...command, encode }, { repeatable: false, hasCaller: false });
    };
    this.#supervisor = new Supervisor({
      core,
      clock,
      log,
      timings,
      board,
      cluster,
      nodeDown: (incarnation) => decide(nodeDown({ incarnation })),
      nodeStalled: (incarnation, stalled) => decide(nodeStalled({ incarnation, stalled })),
    });
    this.roster = new Roster({ ...engine, board, cluster, blobs, scheduleTurn });
    this.#placement = new Placement(this.roster);
    this.#cleanUp = new CleanUp({
      core,
      clock,
      memory,
      isDiskShort: () =>
        cluster.isDiskTight || cluster.peerNames.some((name) => board.current(name)?.status.diskLow),
      propose: decide,
    });
    this.#zones = new ZoneRefresh({
      core,
      clock,
      data: options.zoneData ?? ICU_ZONE_DATA,
      propose: (zone) => decide(setZone(zone)),
    });
    this.levels = new FeatureLevels({
      cluster,
      supports: supportedLevel(options.featureLevelMax),
      settleMs: options.upgradeSettleMs,
      core,
      clock,
      board,
      transport,
      propose: (level) => decide(raiseLevel({ level })),
      raised: engine.levelRaised,
    });
  }

  /** Called when this node becomes the leader. Restarts the timeouts for other nodes and the wait before a level raise. */
  reset(): void {
    this.#supervisor.reset();
    this.#placement.reset();
    this.levels.reset();
  }

  /** Called a few times per second at the leader. */
  check(isLogStalled: boolean): void {
    this.#supervisor.check(this.#commitIndex(), isLogStalled);
    this.levels.check();
    if (this.roster.parts.core.level < SERVED_LEVEL) return;
    this.#placement.check();
    this.#cleanUp.check();
    this.#zones.check();
  }
}
