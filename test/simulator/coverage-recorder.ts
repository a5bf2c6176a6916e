import type { PeerFrame } from '../../src/cluster/peer/types.js';
import type { LogEvent } from '../../src/shared/base/log-events.js';
import type { SimCluster, SimNode } from './cluster.js';
import type { Coverage, State } from './coverage.js';

/** The state that is reached when a node logs an event. */
const STATES: { readonly [event in LogEvent]?: State } = {
  'snapshot.taken': 'snapshotsTaken',
  'snapshot.installed': 'snapshotsInstalled',
  'snapshot.receive_failed': 'snapshotsInterrupted',
  'snapshot.send_failed': 'snapshotsInterrupted',
  'member.down': 'nodeDowns',
  'member.lagging': 'nodeDowns',
  'member.stalled': 'nodesStalled',
  'node.sick': 'nodesSick',
  'clock.off': 'clockErrorsDetected',
  'clock.handover': 'clockHandovers',
  'disk.low': 'fullDiskRefusals',
  'snapshot.disk_full': 'fullDiskRefusals',
  'log.torn_tail': 'tornTails',
  'disk.damaged': 'damagedDisks',
  'leader.lost': 'fastFailovers',
  'cluster.level_changed': 'featureLevelChanges',
};

/** Observes a cluster and records in `Coverage` which states it reaches. */
export class CoverageRecorder {
  readonly #coverage: Coverage;
  /** Sequence number of the newest batch that each incarnation has sent. */
  readonly #lastBatches = new Map<number, number>();
  /** Index of the newest snapshot that each node took itself. */
  readonly #ownSnapshots = new Map<string, number>();
  /** Indexes of the snapshots that any node installed. */
  readonly #installedSnapshots = new Set<number>();
  #leader = '';

  constructor(cluster: SimCluster, coverage: Coverage) {
    this.#coverage = coverage;
    cluster.onLog = (node, event, fields) => this.#logged(node, event, fields);
    cluster.onStarted = (node) => this.#started(node);
    cluster.network.onSend = (frame) => this.#frame(frame);
  }

  /** Counts changes of the leader. Call it after each event. */
  observeLeader(leader: SimNode | null): void {
    if (leader === null || leader.name === this.#leader) return;
    if (this.#leader !== '') this.#coverage.reached('leaderChanges');
    this.#leader = leader.name;
  }

  /** True if another node has installed the newest snapshot of this node and that snapshot covers `index`. */
  isInstalledElsewhere(node: SimNode, index: number): boolean {
    const newest = this.#ownSnapshots.get(node.name) ?? 0;
    return newest >= index && this.#installedSnapshots.has(newest);
  }

  #logged(node: SimNode, event: LogEvent, fields: object): void {
    const state = STATES[event];
    if (state === undefined) return;
    this.#coverage.reached(state);
    const { index } = fields as { index?: number };
    if (index === undefined) return;
    if (state === 'snapshotsTaken') this.#ownSnapshots.set(node.name, index);
    if (state === 'snapshotsInstalled') this.#installedSnapshots.add(index);
  }

  #started({ node }: SimNode): void {
    if (node === null) return;
    const attach = node.attachSession.bind(node);
    node.attachSession = async (...args: Parameters<typeof attach>) => {
      const session = await attach(...args);
      this.#coverage.reached('sessionResumes');
      return session;
    };
  }

  #frame(frame: PeerFrame): void {
    if (frame.type !== 'batch') return;
    const before = this.#lastBatches.get(frame.incarnation) ?? 0;
    if (frame.incarnation !== 0 && frame.number <= before) this.#coverage.reached('reproposals');
    else this.#lastBatches.set(frame.incarnation, frame.number);
  }
}
