export { showAddress } from '../../shared/base/wire/address.js';
export { ConfigError } from './load.js';
export { environmentNameOf, flagOf, isReplicated, OPTIONS } from './options.js';
export type { ReplicatedOption } from './replicated.js';
export { differentSettings, findReplicated, REPLICATED } from './replicated.js';
export type { ServerConfig } from './server-config.js';
export { loadServerConfig } from './server-config.js';
