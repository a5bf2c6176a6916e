import { parseAddress, showAddress } from '../../../shared/base/wire/address.js';
import { raftIdFromDiskId } from '../../consensus/index.js';
import type { Membership, RaftId } from '../../consensus/types.js';
import type { PeerAddress, Transport } from '../../peer/types.js';
import { FIRST_LEVEL } from '../../state/levels.js';
import type { Settings } from '../../state/types.js';

/** A member of the cluster. The name identifies its place in the cluster, the disk id its data directory. */
export interface Member {
  readonly name: string;
  readonly diskId: string;
  readonly raftId: RaftId;
  /** Address at which other nodes connect to this member, `host:port`. */
  readonly peer: string;
  /** Present if `peer` was set after the formation. The address is then tried before the one in the setting `peers`. */
  readonly announced?: true;
  /** Present from the decision to remove the member until it has handed over its work. */
  readonly leaving?: true;
}

const ANNOUNCED = { announced: true } as const;
const LEAVING = { leaving: true } as const;

/** A committed list of members. */
export interface MemberList {
  readonly members: readonly Member[];
  /** Log index of the newest change of the membership that the list includes. */
  readonly configuration: number;
}

/** The founding data of a cluster, decided once before its first election: its id, its members and its initial settings. */
export interface Formation {
  readonly clusterId: string;
  readonly clusterName: string;
  readonly members: readonly Member[];
  readonly settings: Partial<Settings>;
  /** Feature level with which the cluster begins. */
  readonly level: number;
  /** Present if the cluster begins with the flag `enforced`. */
  readonly enforced?: true;
  /** For a disk that an existing cluster adds: see `MemberList`. */
  readonly configuration?: number;
  /**
   * Number of this proposal of the founder, the node that forms the cluster. A higher number replaces a lower one. 0 if an
   * existing cluster sends the formation to a new disk.
   */
  readonly attempt: number;
}

export function encodeMembers(members: readonly Member[]): Uint8Array {
  return Buffer.from(JSON.stringify(members), 'utf8');
}

/** Reads the output of `encodeMembers`. Empty bytes mean no members. Returns null if the bytes are invalid. */
export function decodeMembers(bytes: Uint8Array): Member[] | null {
  if (bytes.length === 0) return [];
  try {
    return readMembers(JSON.parse(Buffer.from(bytes).toString('utf8')));
  } catch {
    return null;
  }
}

/** Reads a list from a peer or from disk; null if it is invalid. */
export function readMembers(value: unknown): Member[] | null {
  if (!Array.isArray(value)) return null;
  const members: Member[] = [];
  for (const one of value as unknown[]) {
    if (typeof one !== 'object' || one === null) return null;
    const { name, diskId, raftId, peer, announced, leaving } = one as Record<string, unknown>;
    if (typeof name !== 'string' || typeof diskId !== 'string' || typeof peer !== 'string') return null;
    if (typeof raftId !== 'number' || !Number.isSafeInteger(raftId) || raftId <= 0) return null;
    const flags = { ...(announced === true && ANNOUNCED), ...(leaving === true && LEAVING) };
    members.push({ name, diskId, raftId, peer, ...flags });
  }
  return members;
}

/** Reads a formation from a peer or from disk; null if it is invalid. */
export function readFormation(value: unknown): Formation | null {
  if (typeof value !== 'object' || value === null) return null;
  const { clusterId, clusterName, members, settings, level, enforced, configuration, attempt } =
    value as Record<string, unknown>;
  if (typeof clusterId !== 'string' || typeof clusterName !== 'string') return null;
  const list = readMembers(members);
  if (list === null || list.length === 0) return null;
  const seeds: Record<string, number> = {};
  if (typeof settings === 'object' && settings !== null) {
    for (const [key, seed] of Object.entries(settings)) if (typeof seed === 'number') seeds[key] = seed;
  }
  return {
    clusterId,
    clusterName,
    members: list,
    settings: seeds as Partial<Settings>,
    level: Number.isSafeInteger(level) ? (level as number) : FIRST_LEVEL,
    ...(enforced === true ? { enforced } : {}),
    ...(typeof configuration === 'number' ? { configuration } : {}),
    attempt: typeof attempt === 'number' && Number.isSafeInteger(attempt) ? attempt : 0,
  };
}

/** Name of the member with this Raft id; null if no member has it. */
export function nameOf(members: readonly Member[], id: RaftId): string | null {
  return members.find((member) => member.raftId === id)?.name ?? null;
}

/**
 * As `nameOf`, but also searches the hello messages of the connected nodes. This finds a node whose new disk is not in the member
 * list yet. Such a node may already be the leader, and this node must answer it in order to receive the new list.
 */
export function nameOfPeer(
  members: readonly Member[],
  transport: Pick<Transport, 'hello'>,
  id: RaftId,
): string | null {
  const known = nameOf(members, id);
  if (known !== null) return known;
  for (const { name } of members) {
    const theirs = transport.hello(name);
    if (theirs !== null && theirs.clusterId !== null && raftIdFromDiskId(theirs.diskId) === id) return name;
  }
  return null;
}

/** Names of all members except `own`. */
export function otherNames(members: readonly Member[], own: string): string[] {
  return members.filter((member) => member.name !== own).map((member) => member.name);
}

/** Names of the voters except the one with the Raft id `own`; null if `own` has no vote. */
export function otherVoters(
  members: readonly Member[],
  membership: Membership,
  own: RaftId,
): readonly string[] | null {
  const { voters } = membership;
  if (!voters.includes(own)) return null;
  const others: string[] = [];
  for (const id of voters) {
    const name = id === own ? null : nameOf(members, id);
    if (name !== null) others.push(name);
  }
  return others;
}

/**
 * The addresses of the members. A configured address replaces the stored one, so that a cluster can move as a whole. An announced
 * address comes first, because the configuration may be older or newer than the announcement.
 */
export function peerAddresses(peers: readonly PeerAddress[], members: readonly Member[]): PeerAddress[] {
  return members.flatMap(({ name, peer, announced }) => {
    const address = parseAddress(peer);
    const configured = peers.filter((one) => one.name === name);
    if (address === undefined || configured.some((one) => showAddress(one) === peer)) return configured;
    const stored = { name, ...address };
    return announced || configured.length === 0 ? [stored, ...configured] : configured;
  });
}
