/** Measurements of a node since the last call of `probe`. */
export interface Probed {
  /** Current memory usage, in bytes. */
  readonly memory: NodeJS.MemoryUsage;
  /** Longest garbage collection pause, in milliseconds. */
  readonly gcLongest: number;
  /** Sum of all garbage collection pauses, in milliseconds. */
  readonly gcTotal: number;
  readonly gcCount: number;
}
