import { doubledMs } from '../../../shared/common/doubling.js';
import { log } from '../launcher/log.js';
import type { FunctionPlan } from '../launcher/messages.js';
import { Copy } from './copy.js';
import type { LauncherLink } from './launcher-link.js';
import { type Scalable, type Use, useOf } from './scaling.js';

const RESTART_MS_MIN = 1_000;
const RESTART_MS_MAX = 60_000;

/** Keeps `at-once` copies of a program running. */
export class Pool implements Scalable {
  readonly plan: FunctionPlan;
  size: number;
  scalingProblem = '';
  /** Resolves with null when all first copies are ready, or with the reason why one of them has ended. */
  readonly started: Promise<string | null>;
  /** Reason of the latest crash; null once a copy has become ready after it. */
  crash: string | null = null;
  /** Called when a copy has become ready, or was replaced. */
  onChange: (isRestart: boolean) => void = () => {};
  readonly #link: LauncherLink;
  readonly #copies = new Set<Copy>();
  #settle!: (problem: string | null) => void;
  #isRetired = false;
  /** Added to `ready-after`. Without it, each copy of a program that crashes late in its start would fail one job. */
  #failedStartMs = 0;

  /** `size`: that of the previous pool, which a range keeps. */
  constructor(link: LauncherLink, plan: FunctionPlan, size = 0) {
    this.#link = link;
    this.plan = plan;
    this.size = Math.min(Math.max(size, plan.range.min), plan.range.max);
    this.started = new Promise((resolve) => {
      this.#settle = resolve;
    });
    for (let count = 0; count < this.size; count++) this.#start(false, RESTART_MS_MIN);
  }

  get processes(): number {
    return this.#copies.size;
  }

  get canGrow(): boolean {
    return this.crash === null && !this.#isRetired && this.readyCount === this.size;
  }

  get uses(): Use[] {
    return Array.from(this.#copies, (copy) => (copy.isReady ? useOf(copy.idleSince) : 'idle'));
  }

  get backlog(): Scalable['backlog'] {
    return { functions: [this.plan.name] };
  }

  /** Removes only free copies. */
  resize(size: number): void {
    for (; this.size < size; this.size++) this.#start(false, RESTART_MS_MIN);
    for (const copy of [...this.#copies].filter((one) => one.isFree).slice(0, this.size - size)) {
      this.size--;
      this.#copies.delete(copy);
      copy.retire();
    }
    this.onChange(false);
  }

  get readyCount(): number {
    return [...this.#copies].filter((copy) => copy.isReady).length;
  }

  free(): Copy | undefined {
    for (const copy of this.#copies) if (copy.isFree) return copy;
    return undefined;
  }

  /** Lets each copy finish its job and end. */
  retire(): void {
    this.#isRetired = true;
    this.#settle('the program was stopped');
    for (const copy of this.#copies) copy.retire();
  }

  /** `isProven`: the copy replaces one that has answered jobs. `delayMs`: time until the next start if this copy crashes. */
  #start(isProven: boolean, delayMs: number): void {
    if (this.#isRetired) return;
    const readyAfterMs = isProven ? 0 : this.plan.keep!.readyAfterMs + this.#failedStartMs;
    const copy: Copy = new Copy(this.#link, this.plan, readyAfterMs, {
      ready: () => {
        this.crash = null;
        if (this.readyCount === this.size) this.#settle(null);
        this.onChange(false);
      },
      ended: (crash) => {
        if (!this.#copies.delete(copy) || this.#isRetired) return;
        this.#failedStartMs = copy.answers > 0 ? 0 : Math.max(this.#failedStartMs, copy.failedStartMs);
        if (crash === null) this.#start(copy.answers > 0, RESTART_MS_MIN);
        else this.#crashed(crash, delayMs);
        this.onChange(true);
      },
    });
    this.#copies.add(copy);
  }

  #crashed(crash: string, delayMs: number): void {
    log(`warning: ${this.plan.name}: the program ended soon after its start: ${crash}`);
    this.crash = crash;
    this.#settle(crash);
    setTimeout(() => this.#start(false, doubledMs(delayMs, 1, RESTART_MS_MAX)), delayMs);
  }
}
