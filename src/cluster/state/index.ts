export { isBlobRef, sameBlob } from './blobs/blob-refs.js';
export { COPY_COUNT_VALID_MS } from './blobs/blob-table.js';
export { createCore } from './core.js';
export { createBatchBuilder } from './encoding/batch-builder.js';
export {
  checkBatch,
  encodeEntry,
  encodeNodeUp,
  entryWall,
  readBatchHead,
  UnknownCommandError,
} from './encoding/codec.js';
export * from './errors.js';
export type * from './interface.js';
export { SUPPORTED_LEVEL } from './levels.js';
export { NO_EFFECTS } from './new-cluster.js';
export { levelOfPage } from './state.js';
export type * from './stores.js';
export * from './types.js';
