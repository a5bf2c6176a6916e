import type { JournalEntry, JournalViolation } from './journal.js';

const KINDS = ['jobs', 'bytes', 'functions', 'running'] as const;
type Amounts = Readonly<Record<(typeof KINDS)[number], number>>;

interface StoredJob {
  readonly state: string;
  readonly unacknowledged: boolean;
  readonly hasLease: boolean;
  readonly inlineBytes: number;
  readonly blobBytes: number;
}

export type QuotaEvent =
  | { readonly type: 'quota'; readonly quota: Amounts }
  | { readonly type: 'rejected' }
  /** The namespace after an entry. `reported`: its use according to the cluster. */
  | {
      readonly type: 'census';
      readonly jobs: readonly StoredJob[];
      readonly functions: number;
      readonly reported: Amounts;
    };

function count(jobs: readonly StoredJob[], functions: number): Amounts {
  const held = jobs.filter(
    (job) => job.unacknowledged || ['scheduled', 'queued', 'running'].includes(job.state),
  );
  const sum = (sizes: readonly number[]): number => sizes.reduce((a, b) => a + b, 0);
  return {
    jobs: held.length,
    bytes: sum(held.map((job) => job.inlineBytes)) + sum(jobs.map((job) => job.blobBytes)),
    functions,
    running: jobs.filter((job) => job.hasLease).length,
  };
}

/** Counts the use of one namespace from its jobs. The cluster must report the same use, and no use may grow above its quota. */
export function checkQuotas(entries: readonly JournalEntry<QuotaEvent>[]): JournalViolation[] {
  const found: JournalViolation[] = [];
  let quota: Amounts = { jobs: 0, bytes: 0, functions: 0, running: 0 };
  let before = quota;
  for (const { events, index } of entries) {
    // An entry can use each quota that was in force during it.
    const quotas = [quota];
    for (const event of events) {
      if (event.type === 'quota') quotas.push(event.quota);
      if (event.type !== 'census') continue;
      const used = count(event.jobs, event.functions);
      for (const kind of KINDS) {
        const report = (text: string) =>
          found.push({
            rule: 'quota',
            text: `at index ${index}, the use of ${kind} is ${used[kind]}, ${text}`,
          });
        const max = Math.max(...quotas.map((one) => one[kind] || Infinity));
        if (used[kind] !== event.reported[kind]) report(`but the cluster counts ${event.reported[kind]}`);
        if (used[kind] > Math.max(max, before[kind]))
          report(`above the quota of ${max} and the earlier use of ${before[kind]}`);
      }
      before = used;
    }
    quota = quotas.at(-1)!;
  }
  return found;
}
