import { EventEmitter, once } from 'node:events';
import type { Stage } from '../../cluster/node/index.js';

/** The reasons for which a node currently sends its clients elsewhere. */
interface Reasons {
  /** See `NodeOptions.diverts`. */
  readonly isSick: boolean;
  /** See `DiversionParts.forced`. */
  readonly isStranded: boolean;
}

interface Listener {
  /** The port opens as soon as the node reaches one of these stages. */
  readonly from: readonly Stage[];
  readonly listen: () => Promise<void>;
  readonly divert: (reasons: Reasons) => void | Promise<void>;
}

/**
 * Opens each port for clients when the node reaches a stage in which the port can be used. Until then the port is closed, so that
 * clients try another node immediately.
 */
export class ClientPorts {
  readonly #failed: (error: Error) => void;
  #all: Listener[] = [];
  #closed: Listener[] = [];
  #stages = new Set<Stage>();
  readonly #events = new EventEmitter();
  #opening: Promise<void> = Promise.resolve();
  #reasons: Reasons = { isSick: false, isStranded: false };

  /** `failed` is called when a port cannot be opened. */
  constructor(failed: (error: Error) => void) {
    this.#failed = failed;
  }

  /** Calls `listener.listen` once, when the node has reached one of the stages in `listener.from`. */
  add(listener: Listener): void {
    this.#all.push(listener);
    this.#closed.push(listener);
    this.#open();
  }

  reached(stage: Stage): void {
    this.#stages.add(stage);
    this.#open();
    this.#events.emit(stage);
  }

  divert(change: Partial<Reasons>): void {
    const reasons = { ...this.#reasons, ...change };
    this.#reasons = reasons;
    const all = this.#opening.then(() => Promise.all(this.#all.map(({ divert }) => divert(reasons))));
    this.#opening = all.then(() => {}, this.#failed);
  }

  /** Resolves once the node has reached the stage. */
  async when(stage: Stage): Promise<void> {
    if (!this.#stages.has(stage)) await once(this.#events, stage);
  }

  /** Opens no further ports. Resolves when the ports that are being opened are open. */
  stop(): Promise<void> {
    this.#all = [];
    this.#closed = [];
    return this.#opening;
  }

  #open(): void {
    const due = this.#closed.filter(({ from }) => from.some((stage) => this.#stages.has(stage)));
    if (due.length === 0) return;
    this.#closed = this.#closed.filter((listener) => !due.includes(listener));
    const all = Promise.all([this.#opening, ...due.map(({ listen }) => listen())]);
    this.#opening = all.then(() => {}, this.#failed);
  }
}
