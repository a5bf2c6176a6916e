import type { PeerAddress } from '../../peer/types.js';
import type { DataDirectory } from '../../storage/index.js';
import { FORMATION_NOTE } from '../engine/boot.js';
import { type Formation, type Member, readFormation } from '../known/members.js';

/** A formation that this disk has promised to join. It is stored before the disk belongs to a cluster. */
export interface FormationPromise {
  readonly formation: Formation;
  /** True if an existing cluster adds this disk; false if the disk takes part in the formation of a new one. */
  readonly adopted: boolean;
}

/** The formation's access to the data directory. */
export interface FormationMemory {
  readonly diskId: string;
  /** Path of the folder with the former data of this node. Null unless that data was set aside. */
  readonly aside: string | null;
  /** The stored promise; null if there is none. */
  promised(): Promise<FormationPromise | null>;
  /** Stores a promise. */
  promise(formation: Formation): Promise<void>;
  /** Makes the directory belong to the cluster. */
  join(promised: FormationPromise): Promise<void>;
}

export interface PromiseParts {
  readonly name: string;
  readonly peers: readonly PeerAddress[];
  readonly memory: FormationMemory;
}

/** Keeps the promise in a note of the data directory. Calls `joined` once the directory belongs to a cluster. */
export function formationMemory(directory: DataDirectory, joined: () => void): FormationMemory {
  const { diskId, setAside } = directory.identity;
  return {
    diskId,
    aside: setAside === null ? null : `${directory.path}/${setAside}`,
    promised: async () => {
      const note = (await directory.readNote(FORMATION_NOTE)) as Partial<FormationPromise> | null;
      const formation = readFormation(note?.formation);
      return formation === null ? null : { formation, adopted: note?.adopted === true };
    },
    promise: (formation) => directory.writeNote(FORMATION_NOTE, { adopted: false, formation }),
    join: async (promised) => {
      const { clusterId, clusterName, level } = promised.formation;
      await directory.writeNote(FORMATION_NOTE, promised);
      await directory.join({ id: clusterId, name: clusterName }, level);
      joined();
    },
  };
}

/** Returns whether this disk has promised to join the formation, or is free to do so. Otherwise throws the reason for refusal. */
export async function checkProposal(parts: PromiseParts, formation: Formation): Promise<'promised' | 'free'> {
  const { memory, name } = parts;
  const self = formation.members.find((member) => member.name === name);
  if (self?.diskId !== memory.diskId) {
    throw new Error(`the member list does not contain this disk (${memory.diskId})`);
  }
  const named = formation.members.map((member) => member.name).join(', ');
  const listed = configuredNames(parts).join(', ');
  if (named !== listed) {
    throw new Error(`the lists of peers differ: the founder has ${named}, this node has ${listed}`);
  }
  const before = await memory.promised();
  if (before?.formation.clusterId === formation.clusterId) return 'promised';
  if (memory.aside !== null) {
    throw new Error(
      `the data of this node was set aside to ${memory.aside}, so this disk can only be added to an existing cluster`,
    );
  }
  if (before !== null && !replaces(formation, before)) {
    const { clusterId } = before.formation;
    const founder = founderOf(before.formation);
    const whose = before.adopted ? '' : ` with disk ${founder.diskId} of ${founder.name}`;
    throw new Error(`this disk has promised to join cluster ${clusterId}${whose}; see the log of ${name}`);
  }
  return 'free';
}

/** Names of all configured nodes, this one included, sorted. The first one is the founder. */
export function configuredNames({ name, peers }: PromiseParts): string[] {
  return [...new Set([name, ...peers.map((peer) => peer.name)])].sort();
}

/** The member that proposed the formation and alone decides it: the member whose name sorts first. */
export function founderOf(formation: Formation): Member {
  return formation.members[0]!;
}

/** True if `later` is a newer attempt of the same founder and may replace the promise. */
function replaces(later: Formation, before: FormationPromise): boolean {
  return (
    !before.adopted &&
    founderOf(later).diskId === founderOf(before.formation).diskId &&
    later.attempt > before.formation.attempt
  );
}
