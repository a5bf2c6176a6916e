import { type FlowLimit, NO_FLOW, type QueueFlow } from '../../src/cluster/state/index.js';

export interface ModelJob {
  readonly seq: number;
  readonly key: ModelKey;
  readonly priority: number;
}

export class ModelKey {
  weight = 1;
  pausedUntil = 0;
  lock: ModelJob | null = null;
  turn = 0;
  /** Priority and share for which the key got its turn. */
  standing = '';

  constructor(
    readonly fn: string,
    readonly text: string,
  ) {}
}

/** Chooses jobs by the documented rules, searching all jobs and all starts each time. Times are milliseconds. */
export class FlowModel {
  now = 0;
  readonly flows = new Map<string, QueueFlow>();
  /** In the order in which they were queued. */
  waiting: ModelJob[] = [];
  running: ModelJob[] = [];
  readonly #starts: { readonly key: ModelKey; readonly at: number }[] = [];
  #turns = 0;

  constructor(readonly keys: readonly ModelKey[]) {}

  /** Gives a new turn to each key whose priority or share has changed. Call it after every change. */
  update(): void {
    for (const key of this.keys) {
      const standing = `${this.#first(key)?.priority} ${this.#share(key)}`;
      if (standing !== key.standing) key.turn = ++this.#turns;
      key.standing = standing;
    }
  }

  /** Ends a running or waiting job, or queues it again. */
  remove(job: ModelJob, queuesAgain: boolean): void {
    this.running = this.running.filter((other) => other !== job);
    this.waiting = this.waiting.filter((other) => other !== job);
    if (queuesAgain) this.waiting.push(job);
    else if (job.key.lock === job) {
      job.key.lock = null;
      // The key gets a new turn, also if the job was cancelled between two attempts.
      job.key.standing = '';
    }
  }

  /** Starts up to `credit` jobs and returns their seqs. */
  start(credit: number): number[] {
    const seqs: number[] = [];
    for (this.update(); seqs.length < credit; this.update()) {
      const job = this.#next();
      if (job === undefined) break;
      this.remove(job, false);
      this.running.push(job);
      this.#starts.push({ key: job.key, at: this.now });
      if (this.#flowOf(job.key).ordered) job.key.lock = job;
      seqs.push(job.seq);
    }
    return seqs;
  }

  #next(): ModelJob | undefined {
    const open = this.keys.filter(({ fn }) => this.#admits(this.flows.get(fn)!.all, (key) => key.fn === fn));
    const firsts = open.flatMap((key) => this.#first(key) ?? []);
    const priority = Math.min(...firsts.map((job) => job.priority));
    const urgent = firsts.filter((job) => job.priority === priority);
    const absent = urgent.filter((job) => !this.running.some(({ key }) => key.fn === job.key.fn));
    const best = absent.length > 0 ? absent : urgent;
    const oldest = this.waiting.find(
      (job) => job.priority === priority && best.some(({ key }) => key === job.key),
    );
    return best
      .filter(({ key }) => key.fn === oldest!.key.fn)
      .sort((a, b) => this.#share(a.key) - this.#share(b.key) || a.key.turn - b.key.turn)[0];
  }

  #first(key: ModelKey): ModelJob | undefined {
    const { perKey, ordered } = this.#flowOf(key);
    if (key.pausedUntil > this.now || !this.#admits(perKey, (other) => other === key)) return undefined;
    const own = this.waiting.filter((job) => job.key === key);
    if (!ordered) return own.sort((a, b) => a.priority - b.priority)[0];
    return this.#share(key) > 0 ? undefined : (key.lock ?? own[0]);
  }

  #flowOf(key: ModelKey): QueueFlow {
    return key.text === '' ? NO_FLOW : this.flows.get(key.fn)!;
  }

  #admits({ runningMax, startsMax, perMs }: FlowLimit, counts: (key: ModelKey) => boolean): boolean {
    if (runningMax !== 0 && this.running.filter(({ key }) => counts(key)).length >= runningMax) return false;
    return (
      startsMax === 0 ||
      this.#starts.filter(({ key, at }) => at + perMs > this.now && counts(key)).length < startsMax
    );
  }

  #share(key: ModelKey): number {
    return this.running.filter((job) => job.key === key).length / key.weight;
  }
}
