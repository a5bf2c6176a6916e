import type { JournalEntry, JournalViolation, Limit } from './journal.js';

export type SharedEvent =
  | ({ readonly type: 'settings'; readonly costMax: number } & Limit)
  /** `leases`: those of all functions of the limit, with this one. */
  | { readonly type: 'lease'; readonly token: number; readonly cost: number; readonly leases: number }
  /** The start was undone, and the job has its previous place. */
  | { readonly type: 'returned'; readonly token: number }
  | {
      readonly type: 'outcome';
      readonly token: number;
      readonly cost?: number | undefined;
      readonly pauseMs: number;
    };

/** Checks each lease under a shared limit against its exact window. The history begins again with each change of the settings. */
export function checkShared(entries: readonly JournalEntry<SharedEvent>[]): JournalViolation[] {
  const found: JournalViolation[] = [];
  let limit = { runningMax: 0, startsMax: 0, costMax: 0, perMs: 0 };
  /** An excess that an outcome has reported has the token 0. */
  let charges: { readonly us: number; readonly token: number; cost: number }[] = [];
  let pausedUntilUs = 0;
  for (const { events, index, elapsedUs: us } of entries) {
    for (const event of events) {
      if (event.type === 'settings') {
        [limit, charges, pausedUntilUs] = [event, [], 0];
      } else if (event.type === 'returned') {
        charges = charges.filter(({ token }) => token !== event.token);
      } else if (event.type === 'outcome') {
        const start = charges.findLast(({ token }) => token === event.token);
        if (start === undefined) continue;
        const { cost = start.cost, pauseMs } = event;
        pausedUntilUs = Math.max(pausedUntilUs, us + pauseMs * 1_000);
        if (cost > start.cost) charges.push({ us, token: 0, cost: cost - start.cost });
        else start.cost = cost;
      } else {
        charges.push({ us, ...event });
        const window = charges.filter((one) => one.us + limit.perMs * 1_000 > us);
        const report = (text: string) =>
          found.push({ rule: 'shared', text: `lease ${event.token} at index ${index}: ${text}` });
        for (const [name, used] of [
          ['runningMax', event.leases],
          ['startsMax', window.filter(({ token }) => token !== 0).length],
          ['costMax', window.reduce((sum, { cost }) => sum + cost, 0)],
        ] as const)
          if (used > (limit[name] || Infinity))
            report(`${used} exceeds the shared ${name} of ${limit[name]}`);
        if (us < pausedUntilUs) report('the shared limit was paused');
      }
    }
  }
  return found;
}
