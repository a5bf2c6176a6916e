export { createBatchBuilder } from './batch-builder.js';
export { isBlobRef, sameBlob } from './blob-refs.js';
export { COPY_COUNT_VALID_MS } from './blob-table.js';
export {
  checkBatch,
  encodeEntry,
  encodeNodeUp,
  entryWall,
  readBatchHead,
  UnknownCommandError,
} from './codec.js';
export { createCore } from './core.js';
export * from './errors.js';
export type * from './interface.js';
export { FIRST_LEVEL, SUPPORTED_LEVEL } from './levels.js';
export { NO_EFFECTS } from './new-cluster.js';
export { levelOfPage } from './state.js';
export type * from './stores.js';
export * from './types.js';
