import { showAddress } from '../../../shared/base/wire/address.js';
import type { Random } from '../../../shared/common/random.js';
import { raftIdFromDiskId } from '../../consensus/index.js';
import type { Hello } from '../../peer/types.js';
import type { Settings } from '../../state/types.js';
import type { Formation, Member } from '../known/members.js';
import { askSupported } from '../replication/feature-levels.js';
import type { PeerRequests } from '../replication/peer-requests.js';
import type { PromiseParts } from './promise.js';

/** Time for a peer to answer a request. */
export const REQUEST_MS = 5_000;

export interface FounderParts extends PromiseParts {
  readonly clusterName: string;
  readonly settings: Partial<Settings>;
  readonly random: Random;
  readonly requests: PeerRequests;
  readonly ownPeerAddress: string;
  /** Highest feature level that this node supports. */
  readonly supports: number;
  /** See `NodeOptions.checksCallers`. */
  readonly checksCallers?: boolean;
}

/**
 * Returns the formation that the founder proposes to the peers in `hellos`, with the highest feature level that all nodes support.
 * Reuses the `previous` proposal if the disks and `enforced` are the same and all nodes support its level.
 */
export async function proposeFormation(
  parts: FounderParts,
  previous: Formation | undefined,
  hellos: ReadonlyMap<string, Hello>,
): Promise<Formation> {
  const { name, memory, peers, random, requests, settings, clusterName } = parts;
  const listed = [...hellos.keys()];
  const levels = await Promise.all(listed.map((peer) => askSupported(requests, peer, REQUEST_MS)));
  const level = Math.min(parts.supports, ...levels);
  const enforced = await allCheckCallers(parts, listed);
  const members = [memberOf(name, memory.diskId, parts.ownPeerAddress)];
  for (const peer of peers) {
    const hello = hellos.get(peer.name);
    if (hello !== undefined) members.push(memberOf(peer.name, hello.diskId, showAddress(peer)));
  }
  members.sort((a, b) => (a.name < b.name ? -1 : 1));
  if (
    previous !== undefined &&
    previous.level <= level &&
    (previous.enforced === true) === enforced &&
    previous.members.length === members.length &&
    previous.members.every((member, i) => member.diskId === members[i]!.diskId)
  ) {
    return previous;
  }
  return {
    clusterId: Buffer.from(random.bytes(16)).toString('hex'),
    clusterName,
    members,
    settings,
    level,
    ...(enforced ? { enforced } : {}),
    attempt: (previous?.attempt ?? 0) + 1,
  };
}

/** Resolves once all peers have stored their promise. Rejects with the first refusal. */
export function collectPromises(
  requests: PeerRequests,
  peers: readonly string[],
  formation: Formation,
): Promise<unknown> {
  return Promise.all(
    peers.map((peer) =>
      requests.request(peer, 'form.prepare', formation, REQUEST_MS).catch((error: unknown) => {
        throw new Error(`${peer}: ${(error as Error).message}`);
      }),
    ),
  );
}

/** True if this node and these peers check their callers. */
async function allCheckCallers(
  { requests, checksCallers }: FounderParts,
  peers: readonly string[],
): Promise<boolean> {
  if (checksCallers !== true) return false;
  const answers = peers.map((peer) => requests.request(peer, 'checks-callers', null, REQUEST_MS));
  return (await Promise.all(answers)).every((answer) => answer === true);
}

function memberOf(name: string, diskId: string, peer: string): Member {
  return { name, diskId, raftId: raftIdFromDiskId(diskId), peer };
}
