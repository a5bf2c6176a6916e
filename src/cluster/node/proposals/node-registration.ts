import { nodeDown } from '../../state/commands/cluster.js';
import { encodeNodeUp } from '../../state/index.js';
import type { NodeOptions } from '../contract/options.js';
import type { ProposalQueue } from './proposal-queue.js';
import { proposeCommand } from './propose.js';

export interface NodeRegistrationParts {
  readonly options: NodeOptions;
  readonly proposals: ProposalQueue;
  /** Sends a NodeUp to the leader. The command may be lost. */
  readonly deliver: (bytes: Uint8Array) => void;
  /** Called each time this node gets an incarnation. */
  readonly registered: () => void;
}

/**
 * Registers this node in the log. The command NodeUp starts an incarnation, whose number is the log index of the command. The
 * node sends NodeUp until it has applied the command. NodeDown ends the incarnation. A random nonce distinguishes a NodeUp from
 * those of earlier incarnations.
 */
export class NodeRegistration {
  readonly #parts: NodeRegistrationParts;
  #nonce: number;
  #leaving = false;

  constructor(parts: NodeRegistrationParts) {
    this.#parts = parts;
    this.#nonce = parts.options.random.below(2 ** 32);
  }

  /** True once `leave` was called. */
  get leaving(): boolean {
    return this.#leaving;
  }

  /** Sends NodeUp, unless the node is stopping. */
  propose(): void {
    if (this.#leaving) return;
    const { options } = this.#parts;
    const bytes = encodeNodeUp({
      name: options.name,
      nonce: this.#nonce,
      grpc: options.advertised.grpc,
      http: options.advertised.http,
      version: options.version,
    });
    this.#parts.deliver(bytes);
  }

  /** Sends NodeUp if this node has no incarnation. Called a few times per second, and when a leader may accept the command. */
  proposeIfMissing(): void {
    if (this.#parts.proposals.incarnation === 0) this.propose();
  }

  /** Called for each applied NodeUp, also those of other nodes. */
  nodeUpApplied(name: string, nonce: number, incarnation: number): void {
    const { options, proposals } = this.#parts;
    if (name !== options.name || nonce !== this.#nonce) return;
    if (proposals.incarnation === incarnation || this.#leaving) return;
    proposals.begin(incarnation);
    this.#parts.registered();
  }

  /** Starts a new incarnation after the last one ended. */
  registerAgain(): void {
    this.#nonce = this.#parts.options.random.below(2 ** 32);
    this.propose();
  }

  /** Proposes NodeDown. Resolves once the command is applied or has failed. Must be the last proposal of this node. */
  async leave(): Promise<void> {
    this.#leaving = true;
    const { proposals } = this.#parts;
    const { incarnation } = proposals;
    if (incarnation !== 0) await proposeCommand(proposals, nodeDown({ incarnation }), { repeatable: false });
  }
}
