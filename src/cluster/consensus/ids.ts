import type { RaftId } from './types.js';

/** Number of hex digits of a disk id that form the Raft id: 52 bits, which a JavaScript number holds exactly. */
const RAFT_ID_DIGITS = 13;

/**
 * Returns the Raft id of the node that owns a data directory: the first 52 bits of the random disk id. A wiped directory
 * gets a new disk id, so it cannot use the old identity. Never returns 0, which means "no node". Throws `RangeError` if
 * `hex` is not a disk id.
 */
export function raftIdFromDiskId(hex: string): RaftId {
  if (!isDiskId(hex)) {
    throw new RangeError(
      `a disk id has at least ${RAFT_ID_DIGITS} hex digits, but this one is ${JSON.stringify(hex.slice(0, 64))}`,
    );
  }
  return Number.parseInt(hex.slice(0, RAFT_ID_DIGITS), 16) || 1;
}

export function isDiskId(text: string): boolean {
  return text.length >= RAFT_ID_DIGITS && /^[0-9a-f]+$/i.test(text);
}

/** Converts a Raft id to the library's id, a string. An empty string means "no node". */
export function ridOf(id: RaftId): string {
  return id === 0 ? '' : String(id);
}

export function idOf(rid: string): RaftId {
  return rid === '' ? 0 : Number(rid);
}
