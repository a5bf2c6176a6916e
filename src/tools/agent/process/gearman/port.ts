import { once } from 'node:events';
import { createServer, type Socket } from 'node:net';
import { PACKET_TYPE, response } from '../../../../server/api/gearman/packets.js';
import { log } from '../../launcher/log.js';
import type { GearmanPlan, GearmanSettings, Secrets } from '../../launcher/messages.js';
import type { GearmanStatus } from '../status.js';
import { Nodes } from './nodes.js';
import { type Peer, peerOf } from './peers.js';
import { Relay } from './relay.js';
import type { RelayedWorker } from './relayed-worker.js';

export interface PortHost {
  secrets(): Promise<Secrets>;
  /** Passes a worker to the copy that has the socket with this inode, if there is one. */
  assign(worker: RelayedWorker, inode: number): Promise<void>;
}

/** Keeps descriptors free for the pipes of commands. */
const CONNECTIONS_MAX = 10_000;
/** Time for a rejected program to read the error. */
const REJECTED_MS = 1_000;
const DRAIN_CHECK_MS = 25;

/** The local Gearman port. It lends the credentials of the agent to the permitted users of the host. */
export class GearmanPort {
  /** During a reload, this also contains the plan of the new file. */
  readonly plans: GearmanPlan[];
  readonly #settings: GearmanSettings;
  readonly #host: PortHost;
  readonly #nodes: Nodes;
  readonly #relays = new Set<Relay>();
  readonly #loggedUids = new Set<number>();
  #rejected = 0;
  #isDraining = false;

  constructor(settings: GearmanSettings, plan: GearmanPlan, host: PortHost) {
    this.plans = [plan];
    this.#settings = settings;
    this.#host = host;
    this.#nodes = new Nodes(settings, () => host.secrets());
  }

  /** Rejects if the address cannot be used. */
  async listen(): Promise<void> {
    const options = { pauseOnConnect: true, allowHalfOpen: true, noDelay: true };
    const server = createServer(options, (socket) => void this.#accept(socket));
    server.maxConnections = CONNECTIONS_MAX;
    await once(server.listen(this.#settings.listen), 'listening');
    server.on('error', ({ message }) => this.#nodes.report(message));
  }

  /** Ends the supply of jobs for all workers, also for those that the agent has not started. Resolves when none has a job. */
  async drain(): Promise<void> {
    this.#isDraining = true;
    for (const { worker } of this.#relays) worker.drain();
    while ([...this.#relays].some(({ worker }) => !worker.isDrained))
      await new Promise((resolve) => setTimeout(resolve, DRAIN_CHECK_MS));
  }

  status(): GearmanStatus {
    const { host, port } = this.#settings.listen;
    const { error } = this.#nodes;
    return { address: `${host}:${port}`, connections: this.#relays.size, rejected: this.#rejected, error };
  }

  async #accept(socket: Socket): Promise<void> {
    socket.on('error', () => {}); // the relay handles the event "close"
    let peer: Peer | undefined;
    if (this.plans.every(({ uids }) => uids !== undefined)) {
      peer = await peerOf(socket);
      if (peer === undefined || socket.destroyed) return void socket.destroy();
      if (!this.plans.some(({ uids }) => uids?.includes(peer!.uid))) return this.#reject(socket, peer.uid);
    }
    const relay = new Relay(socket, this.#nodes, async (worker) => {
      peer ??= await peerOf(socket);
      if (peer !== undefined) await this.#host.assign(worker, peer.inode);
    });
    if (this.#isDraining) relay.worker.drain();
    this.#relays.add(relay);
    socket.once('close', () => this.#relays.delete(relay)).resume();
  }

  #reject(socket: Socket, uid: number): void {
    const text = `the user ${uid} may not use the Gearman port of the agent: add the user to gearman.users`;
    if (!this.#loggedUids.has(uid)) log(`warning: ${text}`);
    this.#loggedUids.add(uid);
    this.#rejected++;
    socket.resume().end(response(PACKET_TYPE.ERROR, ['PERMISSION_DENIED', text]));
    setTimeout(() => socket.destroy(), REJECTED_MS);
  }
}
