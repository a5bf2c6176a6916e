export { QueueBoard } from './calls/queue-board.js';
export type * from './contract/interface.js';
export {
  type CpuThrottling,
  DEFAULT_TIMINGS,
  MEMORY_CROWDED_SHARE,
  type MemoryGauge,
  type NodeObserver,
  type Stage,
  slownessOf,
} from './contract/options.js';
export { GearmeshNode, startNode } from './node.js';
export { pacerOf } from './node-pacer.js';
