import type { Socket } from 'node:net';
import { COST } from './costs.js';
import type { Node } from './node.js';
import { Inbox } from './process.js';

/** The connections of a port that may wait for a handshake. */
const PENDING_MAX = 1_024;

/** A TLS connection of a client. Its methods run outside the node, except `toClient`. */
export class Connection {
  readonly node: Node;
  /** Stands for the socket at the node. */
  readonly socket: Socket;
  /** True once the client has closed the connection, or has seen its end. */
  isClosed = false;
  /** Runs at the node when it reads the end. */
  onEnd = (): void => {};
  readonly #inbox = new Inbox();
  #isAccepted = false;
  #isOpen = true;

  /** `ready` gets false if the node closes the connection before its handshake. A full backlog gives no answer. */
  constructor(node: Node, host: string, hasPool: boolean, ready: (isOk: boolean) => void) {
    const { process, pending, budget } = node;
    const drop = (): void => {
      this.#end();
      this.toClient(() => ready(false));
    };
    const socket = { remoteAddress: host, destroy: drop } as unknown as Socket;
    this.node = node;
    this.socket = socket;
    const finish = (): void => {
      process.spend(COST.handshakeEnd);
      pending.remove(socket);
      const beginMs = process.monotonicMs();
      process.spend(COST.request.http);
      budget.charge(beginMs);
    };
    const start = (): void => {
      process.spend(COST.handshake);
      this.toClient(() => {
        this.toNode(finish);
        ready(true);
      });
    };
    node.knock(() => {
      process.spend(COST.accept);
      pending.surplus(PENDING_MAX)?.destroy();
      pending.add(socket);
      this.#isAccepted = true;
      this.toNode(() => {
        process.spend(COST.hello);
        pending.enqueue(socket, start, hasPool ? drop : null);
      });
      if (this.isClosed) this.toNode(() => this.#end());
    });
  }

  toNode(read: () => void): void {
    this.node.process.receive(this.#inbox, () => this.#isOpen && read());
  }

  toClient(arrive: () => void): void {
    this.node.process.send(this.node.machine.distanceMs, () => this.isClosed || arrive());
  }

  close(): void {
    this.isClosed = true;
    if (this.#isAccepted) this.toNode(() => this.#end());
  }

  #end(): void {
    this.#isOpen = false;
    this.node.process.spend(COST.close);
    this.node.pending.remove(this.socket);
    this.onEnd();
  }
}
