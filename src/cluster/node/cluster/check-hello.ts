import { isDiskId } from '../../consensus/index.js';
import type { Hello } from '../../peer/types.js';
import { SUPPORTED_LEVEL } from '../../state/levels.js';
import type { Member } from '../known/members.js';

/** The versions before the previous release. */
const TOO_OLD = /^0\.[1-7]\./;

/** The facts about this node against which the hello message of another node is checked. */
export interface OwnView {
  readonly name: string;
  readonly clusterName: string;
  readonly clusterId: string | null;
  /** Null while no engine runs, for example before this node belongs to a cluster. */
  readonly members: readonly Member[] | null;
  /** Index of the log entry that decided `members`. */
  readonly configuration: number;
}

/** Checks the hello message of another node. Returns null, or the reason for closing the connection. */
export function checkHello(own: OwnView, theirs: Hello): string | null {
  if (theirs.clusterName !== own.clusterName) {
    return `cluster name ${theirs.clusterName} does not match ${own.clusterName}`;
  }
  if (theirs.featureLevel > SUPPORTED_LEVEL) {
    return `${own.name} supports feature levels up to ${SUPPORTED_LEVEL}, not ${theirs.featureLevel}: update ${own.name}`;
  }
  if (TOO_OLD.test(theirs.version))
    return `${theirs.name} runs ${theirs.version}, and ${own.name} runs only beside 0.8.0 or newer: update all nodes to 0.8.0 first, or stop them all and then update them`;
  if (!isDiskId(theirs.diskId)) return `invalid disk id ${JSON.stringify(theirs.diskId)}`;
  const member = own.members?.find((one) => one.name === theirs.name);
  if (own.members !== null && member === undefined)
    return `node ${theirs.name} is not a member of the cluster`;
  if (own.clusterId === null || theirs.clusterId === null) return null;
  if (theirs.clusterId !== own.clusterId)
    return `cluster id ${theirs.clusterId} does not match ${own.clusterId}`;
  // An unknown disk id is accepted if the other node has a newer member list, because this node may have missed the replacement
  // of that disk. The other node may be the leader by now, and must be able to send the log.
  const isNewer = theirs.configuration > own.configuration;
  if (member !== undefined && member.diskId !== theirs.diskId && !isNewer) {
    return `disk ${theirs.diskId} of ${theirs.name} was replaced by disk ${member.diskId}`;
  }
  return null;
}
