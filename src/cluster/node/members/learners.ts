import type { Consensus } from '../../consensus/types.js';
import type { Core } from '../../state/interface.js';
import type { Blobs } from '../blobs/blobs.js';
import type { NodeOptions } from '../contract/options.js';
import type { KnownCluster } from '../known/known-cluster.js';
import type { Formation, Member } from '../known/members.js';
import type { PeerRequests } from '../replication/peer-requests.js';

/** Time limit for a request to a new disk. */
export const REQUEST_MS = 10_000;
/** Time for a node to report which blobs it lacks. */
const BLOBS_MS = 5_000;
/** A member that lacks at most this many log entries has caught up. */
export const CAUGHT_UP_ENTRIES = 256;

export interface LearnersParts {
  readonly options: NodeOptions;
  readonly clusterId: string;
  readonly cluster: KnownCluster;
  readonly core: Pick<Core, 'level' | 'appliedIndex' | 'nodes'>;
  readonly consensus: Pick<Consensus, 'status' | 'proposeMembership' | 'transferTo'>;
  readonly requests: Pick<PeerRequests, 'request'>;
  readonly blobs: Pick<Blobs, 'statistics'>;
}

/** Brings a new disk into the cluster at the leader, and checks whether a member has all data. */
export class Learners {
  readonly #parts: LearnersParts;
  /** Running and completed adoptions, by disk id. */
  readonly #adoptions = new Map<string, Promise<void>>();
  /** By disk id: the commit index at which the leader began to wait for the blobs, and when it last asked (monotonic ms). */
  readonly #waits = new Map<string, { readonly index: number; askedMs: number }>();

  constructor(parts: LearnersParts) {
    this.#parts = parts;
  }

  /** Makes the disk of a learner store the cluster id. If it did so before it was a member, all nodes would reject it. */
  adopt(member: Member): Promise<void> {
    const known = this.#adoptions.get(member.diskId);
    if (known !== undefined) return known;
    const adoption = this.#adopt(member.name);
    this.#adoptions.set(member.diskId, adoption);
    adoption.catch(() => this.#adoptions.delete(member.diskId));
    return adoption;
  }

  async #adopt(name: string): Promise<void> {
    const { requests, clusterId, cluster, core, options } = this.#parts;
    const formation: Formation = {
      clusterId,
      clusterName: options.clusterName,
      members: cluster.members,
      settings: {},
      level: core.level,
      configuration: cluster.configuration,
      attempt: 0,
    };
    const before = await requests.request(name, 'form.decided', null, REQUEST_MS);
    if (before === null) await requests.request(name, 'adopt', formation, REQUEST_MS);
    else if (before !== clusterId) throw new Error(`it belongs to the cluster ${String(before)}`);
  }

  /** True if the member is this leader, or is connected with its disk. */
  isConnected({ name, diskId }: Member): boolean {
    const { options } = this.#parts;
    return name === options.name || options.transport.hello(name)?.diskId === diskId;
  }

  hasLog(member: Member): boolean {
    if (member.name === this.#parts.options.name) return true;
    const { progress, commit } = this.#parts.consensus.status();
    const one = progress.find(({ id }) => id === member.raftId);
    return this.isConnected(member) && one?.state === 'replicate' && one.match + CAUGHT_UP_ENTRIES >= commit;
  }

  /**
   * Resolves to the number of blobs that the member lacks, of those that jobs referred to when the leader began to ask; to null if
   * that is not known yet. Blobs that no other node has are not counted.
   */
  async missingBlobs({ name, diskId }: Member): Promise<number | null> {
    const { options, requests, consensus, cluster, core, blobs } = this.#parts;
    const now = options.clock.monotonicMs();
    for (const [id, { askedMs }] of this.#waits) if (now - askedMs > BLOBS_MS * 2) this.#waits.delete(id);
    let wait = this.#waits.get(diskId);
    if (wait === undefined || wait.index < cluster.configuration)
      wait = { index: consensus.status().commit, askedMs: now };
    wait.askedMs = now;
    this.#waits.set(diskId, wait);
    const answer =
      name === options.name
        ? blobsAnswer(core, blobs)
        : await requests.request(name, 'blobs', null, BLOBS_MS).catch(() => null);
    const { missing, complete } = (answer ?? {}) as Record<string, unknown>;
    if (typeof complete !== 'number' || typeof missing !== 'number') return null;
    return complete >= wait.index ? 0 : missing || null;
  }

  /** Rule: a learner gets its vote only when it has the log, and every blob that jobs refer to. */
  async isReady(member: Member): Promise<boolean> {
    return this.hasLog(member) && (await this.missingBlobs(member)) === 0;
  }
}

/** The answer of a node to the request `blobs`. */
export function blobsAnswer(
  core: Pick<Core, 'appliedIndex'>,
  { statistics }: Pick<Blobs, 'statistics'>,
): object {
  return { applied: core.appliedIndex, missing: statistics.wanted, complete: statistics.completeIndex };
}
