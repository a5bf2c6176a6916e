/** Measurements of a node. */
export interface Probed {
  /** Current memory usage, in bytes. */
  readonly memory: NodeJS.MemoryUsage;
  /** Bytes allocated on the heap since the start. Older versions of Node.js do not count them. */
  readonly allocatedBytes: number | undefined;
}
