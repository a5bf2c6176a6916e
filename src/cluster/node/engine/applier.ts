import type { LogEntry, Output } from '../../consensus/types.js';
import type { Blobs } from '../blobs/blobs.js';
import type { KnownCluster } from '../known/known-cluster.js';
import { decodeMembers } from '../known/members.js';
import { applyEntry } from '../replication/apply-entry.js';
import type { FeatureLevels } from '../replication/feature-levels.js';
import type { LinearizableReads } from '../replication/linearizable-reads.js';
import { restoreNewest } from '../replication/restore-snapshot.js';
import type { StateHashes } from '../replication/state-hashes.js';
import type { Snapshots } from '../snapshots/snapshots.js';
import type { EngineParts } from './engine-parts.js';
import type { LocalClients } from './local-clients.js';

export interface ApplierParts {
  readonly engine: EngineParts;
  readonly cluster: KnownCluster;
  readonly clients: Pick<LocalClients, 'effects' | 'jobWatchers' | 'restartIncarnation'>;
  readonly blobs: Pick<Blobs, 'membershipChanged' | 'installed'>;
  readonly hashes: Pick<StateHashes, 'applied'>;
  readonly levels: Pick<FeatureLevels, 'applied'>;
  readonly snapshots: Pick<Snapshots, 'installed'>;
  readonly reads: Pick<LinearizableReads, 'applied'>;
}

/** Advances the state and the known members of a running node: by a committed entry, or by a snapshot of the leader. */
export class Applier {
  readonly #parts: ApplierParts;

  constructor(parts: ApplierParts) {
    this.#parts = parts;
  }

  apply(entry: LogEntry): void {
    const { engine, cluster, clients, blobs, hashes } = this.#parts;
    clients.effects.index = entry.index;
    cluster.appliedTerm = entry.term;
    engine.history.entryApplied(entry);
    const changesMembership = entry.kind === 'membership';
    if (changesMembership) cluster.membership = engine.consensus.applyMembership(entry).membership;
    applyEntry(engine.core, entry, clients.effects);
    if (changesMembership) {
      this.#learnMembers();
      blobs.membershipChanged();
    }
    hashes.applied(entry.index);
  }

  /** Replaces the state by the newest snapshot and resets the log to begin after it. */
  async install(output: Output): Promise<void> {
    const { engine, cluster, clients, blobs, levels, snapshots, reads } = this.#parts;
    const { core, consensus, wal, store, spill, options } = engine;
    const mark = output.snapshot!;
    // If the snapshot is damaged, the node exits. Its next start finds the damage again and sets the data aside.
    await restoreNewest({ core, store, spill, clock: options.clock });
    // On a full disk, the next segment of the log needs the space of the old state.
    await spill.whenDeleted();
    const { term, vote, commit } = consensus.status();
    await wal.reset(mark, output.hardState ?? { term, vote, commit });
    await engine.installed();
    cluster.membership = mark.membership;
    cluster.appliedTerm = mark.term;
    this.#learnMembers();
    levels.applied();
    snapshots.installed();
    blobs.installed();
    options.log.info('snapshot.installed', { index: mark.index });
    // This node missed the effects of the skipped entries on its calls and sessions, so it behaves as if restarted.
    clients.restartIncarnation('unknown');
    clients.jobWatchers.resync();
    reads.applied(core.appliedIndex);
  }

  #learnMembers(): void {
    const { engine, cluster } = this.#parts;
    cluster.learn({
      members: decodeMembers(engine.core.members) ?? [],
      configuration: engine.core.configuration,
    });
    engine.membersChanged();
  }
}
