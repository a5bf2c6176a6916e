export { LostEntriesError } from './durability.js';
export { isDiskId, raftIdFromDiskId } from './ids.js';
export { MembershipError, membershipContext } from './membership.js';
export { createConsensus } from './raft-consensus.js';
export type * from './types.js';
export { messageFromWire, messageToWire } from './wire.js';
