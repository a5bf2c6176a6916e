import { EventEmitter, once } from 'node:events';

/** Does `units` of work with the function `fn`. Resolves with the number of units that it has seen done. */
export type Scene = (fn: string, units: number) => Promise<number>;
export type Scenes = Readonly<Record<string, Scene>>;

export const ORDER = { order: 17, to: 'ada@example.com' };
export const TEXT = JSON.stringify(ORDER);
export const UNIT_BYTES = 10_000;
export const METADATA = { a: 'eu', b: 'shop', c: 'mail', d: 'x', e: 'y' };
/** Number of concurrent calls, and of the slots of a worker. */
export const LANES = 64;

export function range<T>(count: number, item: (index: number) => T): T[] {
  return Array.from({ length: count }, (_, index) => item(index));
}

/** Makes `count` calls, `lanes` at a time. Returns how many have resolved with a truthy value. */
export async function each(
  count: number,
  call: (index: number, lane: number) => Promise<unknown>,
  lanes = LANES,
): Promise<number> {
  let [next, done] = [0, 0];
  await Promise.all(
    range(Math.min(count, lanes), async (lane) => {
      while (next < count) if (await call(next++, lane)) done++;
    }),
  );
  return done;
}

export function scheduleList(fn: string, count: number): { name: string; function: string; cron: string }[] {
  return range(count, (i) => ({ name: `s${i}`, function: fn, cron: `${i % 60} 3 1 1 *` }));
}

/** Counts the jobs that handlers have run. */
export class Tally extends EventEmitter {
  #left = 0;

  tick(): void {
    if (--this.#left === 0) this.emit('done');
  }

  /** Resolves with `jobs` when `submit` has ended and that many have run. */
  async after(jobs: number, submit: () => Promise<unknown>): Promise<number> {
    this.#left = jobs;
    await Promise.all([once(this, 'done'), submit()]);
    return jobs - this.#left;
  }
}
