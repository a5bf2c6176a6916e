/** Number of minutes for which a failed attempt counts, including the current one. */
const MINUTES = 10;
/** Beyond this number of workers, the one whose last failure is the oldest is forgotten. */
const WORKERS_MAX = 10_000;

const minuteOf = (wall: number): number => Math.floor(wall / 60_000);

/** Counts the recent failed attempts of each worker, for views. Node-local: it lacks the attempts that a snapshot has replaced. */
export class WorkerFailures {
  /** For each namespace and name, the minutes with failures in ascending order. */
  readonly #byWorker = new Map<string, { readonly minute: number; count: number }[]>();

  add(namespace: string, name: string, wall: number): void {
    const key = `${namespace}\0${name}`;
    const minute = minuteOf(wall);
    const minutes = this.#byWorker.get(key) ?? [];
    const last = minutes.at(-1);
    if (last?.minute === minute) {
      last.count++;
      return;
    }
    this.#byWorker.delete(key);
    this.#byWorker.set(key, [...minutes.slice(1 - MINUTES), { minute, count: 1 }]);
    if (this.#byWorker.size > WORKERS_MAX) this.#byWorker.delete(this.#byWorker.keys().next().value!);
  }

  count(namespace: string, name: string, wall: number): number {
    const minutes = this.#byWorker.get(`${namespace}\0${name}`) ?? [];
    return minutes.reduce(
      (sum, { minute, count }) => sum + (minuteOf(wall) - minute < MINUTES ? count : 0),
      0,
    );
  }
}
