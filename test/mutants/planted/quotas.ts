import type { Mutant } from '../mutant.js';

const SIMULATED = { faults: [], plan: { loads: ['quotas'] }, foundBy: 'quota' } as const;
const file = 'test/unit/cluster/state/quotas.test.ts';

export const QUOTAS: readonly Mutant[] = [
  {
    ...SIMULATED,
    name: 'jobs of one command pass a quota singly',
    rule: 'the jobs of an all-or-nothing submission count together for the quotas',
    edits: [{ text: 'joins ? 0 : jobs + 1, bytes', replacement: 'joins ? 0 : 1, submittedBytes(spec)' }],
  },
  {
    ...SIMULATED,
    name: 'acknowledged failure stays in the quota',
    rule: 'only unacknowledged failures count for the quota on jobs',
    edits: [
      {
        text: 'state.failureGroups.countUnacknowledged(job, -1); countUse(state, job, -1);',
        replacement: 'state.failureGroups.countUnacknowledged(job, -1);',
      },
    ],
  },
  {
    ...SIMULATED,
    name: 'blob passes the quota on bytes',
    rule: 'a large payload needs room in the quota on bytes',
    edits: [
      {
        text: '(hasContent(body) ? body.length : 0) + (payloadBlob?.size ?? 0)',
        replacement: '(hasContent(body) ? body.length : 0)',
      },
    ],
  },
  {
    name: 'new function escapes the quota on running jobs',
    rule: 'the quota on running jobs holds for all functions of the namespace',
    test: { file, title: 'gives a free slot' },
    edits: [
      {
        text: 'if (fn.space.quota.running !== 0) fn.flow = new Flow(this.#lanes, fn.space);',
        replacement: '',
      },
    ],
  },
  {
    ...SIMULATED,
    name: 'free slot of a quota is not offered',
    rule: 'a job starts as soon as the quota on running jobs has room',
    foundBy: 'gates',
    whyNotInHistory: 'the next poll of a worker takes the job',
    edits: [{ text: 'if (running + 1 === quota.running) openNamespace(state, name);', replacement: '' }],
  },
  {
    ...SIMULATED,
    name: 'restore forgets the leases of a namespace',
    rule: 'a restored replica derives the same use',
    faults: ['crash'],
    foundBy: 'use',
    whyNotInHistory: 'the use matters only at a quota',
    edits: [{ text: 'if (job.token !== 0) fn.space.running++;', replacement: '' }],
  },
  {
    name: 'finishing worker keeps the slot of the quota',
    rule: 'the functions of a namespace share its quota on running jobs',
    test: { file, title: 'gives a free slot' },
    edits: [{ text: 'if (state.namespaces.withQuota.size > 0) matchQuotas(state);', replacement: '' }],
  },
  {
    name: 'many functions evict the results of another namespace',
    rule: 'the namespace with the most ended jobs loses them first',
    test: { file, title: 'evicts' },
    edits: [{ text: 'largest![amount] > rest ? largest : null', replacement: 'null' }],
  },
];
