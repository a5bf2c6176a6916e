import type { Mutant } from '../mutant.js';

/** Bugs in limits, rates, the order within a key, and the turns of keys. */
export const FLOW: readonly Mutant[] = [
  {
    name: 'reserved jobs take no slot',
    rule: 'slots count leases, not running jobs',
    faults: [],
    plan: { loads: ['limits'], workers: 8 },
    foundBy: 'limit',
    edits: [{ text: 'this.leases >= runningMax', replacement: 'this.leases - this.reserved >= runningMax' }],
  },
  {
    name: 'fast path ignores the gates',
    rule: 'a job that meets an idle worker must pass the gates too',
    faults: [],
    plan: { loads: ['limits'] },
    foundBy: 'limit',
    edits: [
      {
        text: 'if (job.key === null) state.jobs.push(fn.waiting[job.priority], job);',
        replacement: `if (!fn.isClosed && fn.flow.waiting + fn.waitingCount === 0 && offer(state, job)) return;
    if (job.key === null) state.jobs.push(fn.waiting[job.priority], job);`,
      },
    ],
  },
  {
    name: 'held job blocks the jobs behind it',
    rule: 'no worker is idle while a job could start',
    faults: [],
    plan: { loads: ['rates'] },
    foundBy: 'gates',
    edits: [
      {
        text: 'if (flow.isOpened) return;',
        replacement: 'if (flow.isOpened || flow.held.some((jobs) => jobs > 0)) return;',
      },
    ],
  },
  {
    name: 'limit of live jobs clears the other limits',
    rule: 'an absent field changes nothing',
    faults: [],
    plan: { loads: ['limits'] },
    foundBy: 'limit',
    edits: [
      {
        text: 'fn.jobsMax = jobsMax; answer(',
        replacement: `fn.jobsMax = jobsMax;
  if (fn.flow !== null) fn.flow.settings = { ...fn.flow.settings, all: { runningMax: 0, startsMax: 0, perMs: 0 } };
  answer(`,
      },
    ],
  },
  {
    name: 'starts expire with the oldest of their group',
    rule: 'no window contains more starts than the rate limit',
    faults: [],
    plan: { loads: ['rates'] },
    foundBy: 'rate',
    edits: [{ text: 'starts[last] = nowUs;', replacement: '' }],
  },
  {
    name: 'pause of a key ignored',
    rule: 'no job of a key starts during the pause that a worker has requested',
    faults: [],
    plan: { loads: ['limits'] },
    foundBy: 'rate',
    edits: [{ text: 'pauseKeyOf(state, job, reported.pauseKeyMs);', replacement: ';' }],
  },
  {
    name: 'ordered key released during a backoff',
    rule: 'the next jobs of an ordered key wait for the retry of a failed attempt',
    faults: [],
    plan: { loads: ['order'] },
    foundBy: 'key-order',
    edits: [{ text: '(key.lock !== 0 && key.lockEntry === 0)', replacement: 'false' }],
  },
  {
    name: 'lock of an ordered key not restored',
    rule: 'the head of an ordered key survives a restart',
    faults: ['snapshot', 'crash', 'power-loss-all'],
    plan: { loads: ['order', 'turns'] },
    foundBy: 'replicas-differ',
    edits: [
      {
        text: 'lock: unless(0, f64),',
        replacement: 'lock: unless(0, { ...f64, read: (reader) => 0 * reader.f64() }),',
      },
    ],
  },
  {
    name: 'newest key gets the turn',
    rule: 'of the keys with equal shares, the one that has waited longest starts a job',
    faults: [],
    plan: { loads: ['turns', 'limits'], workers: 3 },
    foundBy: 'turns',
    edits: [{ text: 'return this.#heads[0]!;', replacement: 'return this.#heads[0]!.prev;' }],
  },
  {
    name: 'turns restored in the order of the keys',
    rule: 'a restored replica makes the same assignments as the others',
    faults: ['snapshot', 'crash'],
    plan: { loads: ['turns', 'limits'], workers: 3 },
    foundBy: 'replicas-differ',
    edits: [{ text: 'a.turn - b.turn', replacement: '0' }],
  },
];
