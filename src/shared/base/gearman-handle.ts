/**
 * Maximum length of the cluster name in a handle. A handle has at most 63 bytes: `H:`, the name, `:`, and up to 16 digits.
 */
const NAME_MAX = 44;

/**
 * Returns the handle by which Gearman clients identify a job: `H:<cluster>:<seq>` in ASCII. It is the same on every node.
 */
export function gearmanHandle(cluster: string, seq: number): string {
  return `H:${cluster.slice(0, NAME_MAX)}:${seq}`;
}

/** Returns the seq of the job that a handle identifies, or 0 if the handle does not belong to this cluster. */
export function seqOfHandle(cluster: string, handle: string): number {
  const seq = Number(handle.slice(handle.lastIndexOf(':') + 1));
  return Number.isSafeInteger(seq) && seq > 0 && handle === gearmanHandle(cluster, seq) ? seq : 0;
}
