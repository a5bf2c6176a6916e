import { waiters } from '../../state/commands/jobs.js';
import type { Core } from '../../state/interface.js';
import { CommandBuffer } from '../proposals/command-buffer.js';
import type { ProposalQueue } from '../proposals/proposal-queue.js';

/**
 * Clients of this node that wait for foreground jobs. A job that loses its last waiting client before it runs is dropped. The
 * replicated state counts the waiting clients of a job for each incarnation of a node. A submission raises that count, and this
 * class lowers it when a client stops waiting. A new incarnation starts without counts, so this class then reports all waiting
 * clients again.
 */
export class WaitingClients {
  readonly #core: Core;
  readonly #reports: CommandBuffer;
  /** Maps the seq of a job to the number of clients that wait for it. */
  readonly #clients = new Map<number, number>();

  constructor(core: Core, proposals: ProposalQueue) {
    this.#core = core;
    this.#reports = new CommandBuffer(proposals, (changes) =>
      waiters(Array.from(changes, ([seq, change]) => ({ seq, change }))),
    );
  }

  /** Adds a client. Called while its submission is applied, which also counts the client in the replicated state. */
  add(seq: number): void {
    this.#clients.set(seq, (this.#clients.get(seq) ?? 0) + 1);
  }

  /** Removes a client that stopped waiting. An ended job needs no command for that. */
  remove(seq: number): void {
    const count = this.#clients.get(seq);
    if (count === undefined) return;
    if (count === 1) this.#clients.delete(seq);
    else this.#clients.set(seq, count - 1);
    if (this.#isUnfinished(seq)) this.#reports.add(seq, -1);
  }

  /** Reports all clients again: the incarnation of the node has ended, and the state has dropped its counts. */
  reportAgain(): void {
    this.#reports.clear();
    for (const [seq, count] of this.#clients) if (this.#isUnfinished(seq)) this.#reports.add(seq, count);
  }

  #isUnfinished(seq: number): boolean {
    const state = this.#core.stateOf(seq);
    return state === 'scheduled' || state === 'queued' || state === 'running';
  }
}
