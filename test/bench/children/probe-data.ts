/** Measurements of a node since the last call of `probe`. */
export interface Probed {
  /** Current memory usage, in bytes. */
  readonly memory: NodeJS.MemoryUsage;
  /** Bytes allocated on the heap since the start. Older versions of Node.js do not count them. */
  readonly allocatedBytes: number | undefined;
  /** Longest garbage collection pause, in milliseconds. */
  readonly gcLongest: number;
  /** Sum of all garbage collection pauses, in milliseconds. */
  readonly gcTotal: number;
  readonly gcCount: number;
}
