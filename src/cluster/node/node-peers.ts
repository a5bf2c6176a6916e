import { isDiskId } from '../consensus/index.js';
import { type Announcement, type PeerFrame, PROTOCOL } from '../peer/types.js';
import { FIRST_LEVEL } from '../state/levels.js';
import type { DataDirectory } from '../storage/index.js';
import { checkHello, type OwnView } from './cluster/check-hello.js';
import type { ClusterRecovery } from './cluster/cluster-recovery.js';
import type { ClusterFormation } from './cluster/formation.js';
import type { MemberChange } from './contract/cluster.js';
import type { NodeApi } from './contract/interface.js';
import { type NodeOptions, slownessOf } from './contract/options.js';
import type { RunningEngine } from './engine/running.js';
import { type MemberList, peerAddresses } from './known/members.js';
import { Discovery } from './members/discovery.js';
import { JoinRequests } from './members/join-requests.js';
import { blobsAnswer } from './members/learners.js';
import { supportedLevel } from './replication/feature-levels.js';
import { PeerRequests, type RequestContext } from './replication/peer-requests.js';

/** A member without a leader for this time looks for newer members. */
const LEADERLESS_MS = 1_000;

export interface NodePeersParts {
  readonly options: NodeOptions;
  readonly directory: DataDirectory;
  /** The calls that other nodes forward to this one. */
  readonly node: Pick<NodeApi, 'raiseLevel' | 'transferLeadership' | 'changeMembers'> & {
    leadChange(change: MemberChange, context: RequestContext): Promise<unknown>;
    answerDashboard(body: unknown): unknown;
    answerDiagnosis(): unknown;
    readonly answerStop: ((from: string, topic: 'stop-turn' | 'stop-state', body: unknown) => unknown) | null;
  };
  readonly recovery: Pick<ClusterRecovery, 'clusterId' | 'answer'>;
  /** Null while no engine runs, for example before the node belongs to a cluster. */
  readonly running: () => RunningEngine | null;
  /** Throws if the node does not serve. */
  readonly requireServing: () => RunningEngine;
  /** Null unless the node waits to form or join a cluster. */
  readonly formation: () => Pick<ClusterFormation, 'answer'> | null;
  /** Called when the engine knows other members. */
  readonly membersChanged: () => void;
}

/** The connections to other nodes, with or without a running engine: hello messages, frames and requests. */
export class NodePeers {
  readonly requests: PeerRequests;
  readonly joinRequests: JoinRequests;
  readonly discovery: Discovery;
  readonly #parts: NodePeersParts;

  constructor(parts: NodePeersParts) {
    this.#parts = parts;
    this.requests = new PeerRequests(
      parts.options.transport,
      parts.options.clock,
      this.#answer.bind(this),
      slownessOf(parts.options.timings),
    );
    this.joinRequests = new JoinRequests(parts.options.clock);
    this.discovery = new Discovery({
      options: parts.options,
      own: () => this.#announcement(),
      known: () => parts.running()?.engine.cluster ?? null,
      isLost: () => {
        const engine = parts.running()?.engine;
        if (engine === undefined) return parts.directory.identity.cluster === null;
        return engine.leaderlessMs >= LEADERLESS_MS || engine.cluster.isLeaving;
      },
      changed: (list) => this.#found(list),
    });
  }

  /** Begins to accept connections. */
  async listen(): Promise<void> {
    const { options, running } = this.#parts;
    this.updateHello();
    await options.transport.listen({
      hello: (theirs) => checkHello(this.#ownView(), theirs),
      announced: (theirs) => this.#announced(theirs),
      connected: (name) => {
        this.joinRequests.forgetOthers(name, options.transport.hello(name)?.diskId);
        running()?.engine.peerConnected(name);
      },
      lost: (name) => {
        this.requests.lost(name);
        running()?.engine.peerLost(name);
      },
      frame: (from, frame) => this.#frame(from, frame),
    });
    options.transport.setPeers(options.peers);
    this.discovery.start();
  }

  /** Names of the configured nodes and of the members, this node included. */
  names(): string[] {
    const { options, running } = this.#parts;
    const members = (running()?.engine.cluster ?? this.discovery.found)?.members ?? [];
    return [...new Set([...options.peers, ...members].map(({ name }) => name))];
  }

  /** Connects to the members that the engine knows, and to no other node. */
  connectMembers(): void {
    const { options, running } = this.#parts;
    options.transport.setPeers(peerAddresses(options.peers, running()?.engine.members ?? []));
    this.updateHello();
  }

  #found(list: MemberList | null): void {
    const { options, directory, running, membersChanged } = this.#parts;
    if (list !== null && running()?.engine.cluster.learn(list)) membersChanged();
    if (directory.identity.cluster !== null) return;
    const { answered, found } = this.discovery;
    const addresses = peerAddresses(options.peers, found?.members ?? []);
    const others = options.peers.filter((peer) => !addresses.some(({ name }) => name === peer.name));
    // The members reject the links of a node until it is in their list.
    if (answered === null) options.transport.setPeers([...addresses, ...others]);
    else options.transport.setPeers(addresses.some(({ name }) => name === options.name) ? addresses : []);
  }

  #announcement(): Announcement {
    const { options, directory } = this.#parts;
    const { name, clusterName, advertised, featureLevelMax } = options;
    const { diskId, cluster } = directory.identity;
    const supports = supportedLevel(featureLevelMax);
    return { name, diskId, clusterId: cluster?.id ?? null, clusterName, peer: advertised.peer, supports };
  }

  #announced(theirs: Announcement): object | null {
    const { clusterName, clusterId, members, configuration } = this.#ownView();
    if (members === null || theirs.clusterName !== clusterName || !isDiskId(theirs.diskId)) return null;
    this.joinRequests.add(theirs);
    return { clusterId, members, configuration };
  }

  /** Must be called after each change of the disk id, the cluster id or the feature level. */
  updateHello(): void {
    const { options, directory, running } = this.#parts;
    const { name, clusterName, clusterId, members, configuration } = this.#ownView();
    const { diskId } = directory.identity;
    options.transport.setHello({
      protocol: PROTOCOL,
      featureLevel: running()?.booted.core.level ?? FIRST_LEVEL,
      name,
      diskId,
      clusterId,
      clusterName,
      configuration: members?.some((member) => member.diskId === diskId) ? configuration : 0,
      grpc: options.advertised.grpc,
      http: options.advertised.http,
      peer: options.advertised.peer,
      version: options.version,
    });
  }

  #ownView(): OwnView {
    const { options, directory, running } = this.#parts;
    return {
      name: options.name,
      clusterName: options.clusterName,
      clusterId: directory.identity.cluster?.id ?? null,
      members: running()?.engine.members ?? null,
      configuration: running()?.engine.cluster.configuration ?? 0,
    };
  }

  #frame(from: string, frame: PeerFrame): void {
    switch (frame.type) {
      case 'ask':
      case 'answer':
      case 'refuse':
      case 'told':
      case 'unask':
        this.requests.frame(from, frame);
        return;
      default:
        this.#parts.running()?.engine.receiveFrame(from, frame);
    }
  }

  async #answer(from: string, topic: string, body: unknown, context: RequestContext): Promise<unknown> {
    const { options, directory, node, recovery, running, requireServing } = this.#parts;
    const { signal } = context;
    switch (topic) {
      case 'status':
        return { ...running()?.engine.receiveStatus(from, body), wall: options.clock.wallMs() };
      case 'blobs': {
        const { booted, engine } = requireServing();
        return blobsAnswer(booted.core, engine.blobs);
      }
      case 'leader-lost':
        return requireServing().engine.answerLeaderLost(body);
      case 'disk':
        return running()?.engine.sickness.disks.measure() ?? null;
      case 'dashboard':
        return node.answerDashboard(body);
      case 'diagnosis':
        return node.answerDiagnosis();
      case 'stop-turn':
      case 'stop-state':
        if (node.answerStop === null) throw new Error(`unknown topic ${topic}`);
        return node.answerStop(from, topic, body);
      case 'supports':
        return supportedLevel(options.featureLevelMax);
      case 'checks-callers':
        return options.checksCallers === true;
      case 'raise':
        return node.raiseLevel({ signal });
      case 'form.decided':
        return directory.identity.cluster?.id ?? recovery.clusterId;
      case 'form.prepare':
      case 'form.commit':
      case 'adopt': {
        const formation = this.#parts.formation();
        if (formation === null) throw new Error('this node already belongs to a cluster');
        return formation.answer(topic, body);
      }
      case 'transfer':
        return node.transferLeadership(field(body, 'to'), { signal });
      case 'recover':
        return recovery.answer(body);
      case 'replace':
        return node.changeMembers(
          { kind: 'replace', names: [field(body, 'name')] },
          { signal },
          context.sendMessage,
        );
      case 'add':
      case 'remove':
      case 'promote':
        return node.leadChange({ kind: topic, names: Array.isArray(body) ? body.map(String) : [] }, context);
      default:
        throw new Error(`unknown topic ${topic}`);
    }
  }
}

function field(body: unknown, name: string): string {
  if (typeof body !== 'object' || body === null) return '';
  const value = (body as Record<string, unknown>)[name];
  return typeof value === 'string' ? value : '';
}
