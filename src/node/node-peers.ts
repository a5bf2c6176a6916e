import { type PeerFrame, PROTOCOL } from '../peer/types.js';
import { FIRST_LEVEL } from '../state/levels.js';
import type { DataDirectory } from '../storage/index.js';
import { checkHello, type OwnView } from './cluster/check-hello.js';
import type { ClusterRecovery } from './cluster/cluster-recovery.js';
import type { ClusterFormation } from './cluster/formation.js';
import type { NodeApi } from './contract/interface.js';
import { type Member, peerAddresses } from './contract/members.js';
import type { NodeOptions } from './contract/options.js';
import type { RunningEngine } from './engine/running.js';
import { supportedLevel } from './replication/feature-levels.js';
import { PeerRequests, type RequestContext } from './replication/peer-requests.js';

export interface NodePeersParts {
  readonly options: NodeOptions;
  readonly directory: DataDirectory;
  /** The calls that other nodes forward to this one. */
  readonly node: Pick<NodeApi, 'raiseLevel' | 'transferLeadership' | 'replaceNode'> & {
    answerDashboard(body: unknown): unknown;
    answerDiagnosis(): unknown;
  };
  readonly recovery: Pick<ClusterRecovery, 'clusterId' | 'answer'>;
  /** Null while no engine runs, for example before the node belongs to a cluster. */
  readonly running: () => RunningEngine | null;
  /** Throws if the node does not serve. */
  readonly requireServing: () => RunningEngine;
  /** Null unless the node waits to form or join a cluster. */
  readonly formation: () => Pick<ClusterFormation, 'answer'> | null;
}

/** The connections to other nodes, with or without a running engine: hello messages, frames and requests. */
export class NodePeers {
  readonly requests: PeerRequests;
  readonly #parts: NodePeersParts;

  constructor(parts: NodePeersParts) {
    this.#parts = parts;
    this.requests = new PeerRequests(parts.options.transport, parts.options.clock, this.#answer.bind(this));
  }

  /** Begins to accept connections. */
  async listen(): Promise<void> {
    const { options, running } = this.#parts;
    this.updateHello();
    await options.transport.listen({
      hello: (theirs) => checkHello(this.#ownView(), theirs),
      connected: (name) => running()?.engine.peerConnected(name),
      lost: (name) => {
        this.requests.lost(name);
        running()?.engine.peerLost(name);
      },
      frame: (from, frame) => this.#frame(from, frame),
    });
    options.transport.setPeers(options.peers);
  }

  membersChanged(members: readonly Member[]): void {
    const { transport, peers } = this.#parts.options;
    transport.setPeers(peerAddresses(peers, members));
    this.updateHello();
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
      configuration: running()?.booted.core.configuration ?? 0,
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
        return { applied: booted.core.appliedIndex, missing: engine.blobs.statistics.wanted };
      }
      case 'leader-lost':
        return requireServing().engine.answerLeaderLost(body);
      case 'dashboard':
        return node.answerDashboard(body);
      case 'diagnosis':
        return node.answerDiagnosis();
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
        return node.replaceNode(field(body, 'name'), { signal }, context.sendMessage);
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
