import {
  type ChangeNodesProgress,
  type ChangeSettingsRequest,
  type ChangeSettingsResponse,
  type Cluster,
  type ClusterServiceService,
  type GetClusterRequest,
  type GetSettingsRequest,
  type GetSettingsResponse,
  type Node,
  NodeCondition,
  NodeRole,
  type RaiseFeatureLevelRequest,
  type RaiseFeatureLevelResponse,
  type RecoverNodeRequest,
  type RecoverNodeResponse,
  type TransferLeadershipRequest,
  type TransferLeadershipResponse,
} from '../../../../../proto/gen/gearmesh/v1/cluster.js';
import type { MemberChange } from '../../../../cluster/node/contract/cluster.js';
import type { ClusterMember, ClusterView } from '../../../../cluster/node/contract/interface.js';
import { readOptions } from '../../common/checks/read-options.js';
import { Checker } from '../../common/checks/validate.js';
import { toRevision } from '../../common/convert/revision.js';
import { toDuration, toTimestampIfSet } from '../../common/convert/time.js';
import type { Deps } from '../../common/deps.js';
import type { Handlers } from '../transport/add-service.js';
import type { Call, ResponseStream } from '../transport/call.js';
import { fromSettings, toSettings } from './settings.js';

export const clusterHandlers: Handlers<typeof ClusterServiceService> = {
  getCluster,
  transferLeadership,
  replaceNode: (deps, { node }, out) => changeMembers(deps, { kind: 'replace', names: [node] }, out),
  addNodes: (deps, { nodes }, out) => changeMembers(deps, { kind: 'add', names: nodes }, out),
  removeNodes: (deps, { nodes }, out) => changeMembers(deps, { kind: 'remove', names: nodes }, out),
  promoteNode: (deps, { node }, out) => changeMembers(deps, { kind: 'promote', names: [node] }, out),
  raiseFeatureLevel,
  recoverNode,
  getSettings,
  changeSettings,
  requestErasure: async ({ api }, _, { signal }) => ({
    index: (await api.change('requestErasure', {}, { signal })).value,
  }),
};

const NAMES_MAX = 16;

const ROLES: { readonly [role in ClusterMember['role']]: NodeRole } = {
  leader: NodeRole.LEADER,
  follower: NodeRole.FOLLOWER,
  candidate: NodeRole.CANDIDATE,
  learner: NodeRole.LEARNER,
  unknown: NodeRole.UNKNOWN,
};

const CONDITIONS: { readonly [condition in ClusterMember['condition']]: NodeCondition } = {
  serving: NodeCondition.SERVING,
  stalled: NodeCondition.STALLED,
  draining: NodeCondition.DRAINING,
  starting: NodeCondition.STARTING,
  'catching-up': NodeCondition.CATCHING_UP,
  empty: NodeCondition.EMPTY,
  unreachable: NodeCondition.UNREACHABLE,
};

function toNode(member: ClusterMember, cluster: ClusterView): Node {
  const node = cluster.nodes.find(({ name }) => name === member.name);
  const { erasure } = member;
  return {
    name: member.name,
    diskId: member.diskId,
    role: ROLES[member.role],
    reachable: member.reachable,
    reachableSince: toTimestampIfSet(member.reachableSince),
    grpcAddress: member.grpc,
    httpAddress: member.http,
    peerAddress: member.peer,
    version: member.version,
    appliedIndex: member.appliedIndex,
    commitIndex: member.commitIndex,
    logBytes: member.logBytes,
    stateHash: member.stateHash,
    stateHashIndex: member.stateHashIndex,
    up: node?.up ?? false,
    stalled: node?.stalled ?? false,
    condition: CONDITIONS[member.condition],
    supportedFeatureLevel: member.supports,
    sickness: member.sickness,
    overload: member.overload,
    diskPending: toDuration(member.diskPendingMs),
    diskLow: member.diskLow,
    stuckSlots: member.stuckSlots || undefined,
    erasure: erasure && {
      index: erasure.index,
      erasedBefore: toTimestampIfSet(erasure.wall),
      obstacle: erasure.obstacle,
      setAside: [...erasure.setAside],
    },
  };
}

async function getCluster(deps: Deps, request: GetClusterRequest, call: Call): Promise<Cluster> {
  const checker = new Checker();
  const read = readOptions(checker, request, call);
  checker.throwIfInvalid();
  return toCluster(await deps.api.cluster(read), deps.api.name);
}

export function toCluster(cluster: ClusterView, answeredBy: string): Cluster {
  const nodes = cluster.members.map((member) => toNode(member, cluster));
  nodes.sort((a, b) => (a.name < b.name ? -1 : 1));
  return {
    id: cluster.id,
    name: cluster.name,
    leader: cluster.leader,
    term: cluster.term,
    nodes,
    hashDisagreement: cluster.hashDisagreement ?? '',
    answeredBy,
    featureLevel: cluster.featureLevel.level,
    nextFeatureLevel: cluster.featureLevel.next,
    featureLevelRaiseIn:
      cluster.featureLevel.inMs === null ? undefined : toDuration(Math.ceil(cluster.featureLevel.inMs)),
    featureLevelWaitsFor: [...cluster.featureLevel.waitsFor],
    joining: cluster.joining.map(({ name, peer }) => ({ name, peerAddress: peer })),
    lastBackupAt: toTimestampIfSet(cluster.lastBackupWall),
  };
}

async function transferLeadership(
  deps: Deps,
  request: TransferLeadershipRequest,
  call: Call,
): Promise<TransferLeadershipResponse> {
  const checker = new Checker();
  const node = checker.optionalName('node', request.node);
  checker.throwIfInvalid();
  const { leader, term, revision } = await deps.api.transferLeadership(node, { signal: call.signal });
  return { leader, term, revision: toRevision(revision) };
}

async function changeMembers(
  deps: Deps,
  change: MemberChange,
  out: ResponseStream<ChangeNodesProgress>,
): Promise<void> {
  const checker = new Checker();
  const { kind, names } = change;
  const field = kind === 'add' || kind === 'remove' ? 'nodes' : 'node';
  if (names.length === 0 || names.length > NAMES_MAX) checker.add(field, `must have 1 to ${NAMES_MAX} names`);
  else if (new Set(names).size < names.length) checker.add(field, 'has a name twice');
  else for (const name of names) checker.name(field, name);
  checker.throwIfInvalid();
  const { revision } = await deps.api.changeMembers(change, { signal: out.signal }, (line) => {
    out.send({ line, revision: '' });
  });
  out.send({ line: '', revision: toRevision(revision) });
  out.end();
}

async function raiseFeatureLevel(
  deps: Deps,
  _request: RaiseFeatureLevelRequest,
  call: Call,
): Promise<RaiseFeatureLevelResponse> {
  const { level, revision } = await deps.api.raiseLevel({ signal: call.signal });
  return { featureLevel: level, revision: toRevision(revision) };
}

async function recoverNode(
  deps: Deps,
  request: RecoverNodeRequest,
  call: Call,
): Promise<RecoverNodeResponse> {
  const checker = new Checker();
  const node = checker.name('node', request.node);
  const { confirm, keepTokens, dropTokens } = request;
  if (keepTokens && dropTokens) checker.add('drop_tokens', 'must be false if keep_tokens is true');
  checker.throwIfInvalid();
  const tokens = dropTokens ? 'drop' : keepTokens ? 'keep' : undefined;
  const found = await deps.api.recoverNode(node, confirm, { signal: call.signal, tokens });
  return {
    node: found.node,
    jobs: found.jobs,
    asOf: toTimestampIfSet(found.wall),
    logIndex: found.index,
    lostLogEntries: found.lostEntries,
    lostJobsMax: found.lostJobsMax,
    lostSchedulesMax: found.lostSchedulesMax,
    summary: found.summary,
    losses: [...found.losses],
    clusterId: found.clusterId,
    revision: found.clusterId === '' ? '' : toRevision(found.revision),
    grpcAddress: found.grpc,
    others: [...found.others],
    tokensDropped: found.areTokensDropped === true,
  };
}

async function getSettings(
  deps: Deps,
  request: GetSettingsRequest,
  call: Call,
): Promise<GetSettingsResponse> {
  const checker = new Checker();
  const read = readOptions(checker, request, call);
  checker.throwIfInvalid();
  return { settings: toSettings(await deps.api.readSettings(read)) };
}

async function changeSettings(
  deps: Deps,
  request: ChangeSettingsRequest,
  call: Call,
): Promise<ChangeSettingsResponse> {
  const checker = new Checker();
  const changes = fromSettings(checker, request.settings, deps.api.settings());
  checker.throwIfInvalid();
  const { revision } = await deps.api.change('changeSettings', changes, { signal: call.signal });
  return { revision: toRevision(revision) };
}
