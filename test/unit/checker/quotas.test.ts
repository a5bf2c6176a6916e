import { expect, it } from 'vitest';
import { checkQuotas, type QuotaEvent } from '../../checker/journal/quotas.js';

const quota = (jobs: number): QuotaEvent => ({
  type: 'quota',
  quota: { jobs, bytes: 0, functions: 0, running: 0 },
});
const JOB = { state: 'queued', unacknowledged: false, hasLease: false, inlineBytes: 0, blobBytes: 0 };
const census = (jobs: number, reported = jobs): QuotaEvent => ({
  type: 'census',
  jobs: [...Array(jobs).fill(JOB), { ...JOB, state: 'failed' }],
  functions: 1,
  reported: { jobs: reported, bytes: 0, functions: 1, running: 0 },
});

it.each<[string, QuotaEvent[][], number]>([
  ['a use above a lowered quota', [[census(3)], [quota(1), census(3)], [census(2)]], 0],
  ['growth before the quota of the same entry', [[quota(1), census(3)]], 0],
  ['growth above the quota', [[quota(1)], [census(2)]], 1],
  ['a wrong count of the cluster', [[census(2, 3)]], 1],
])('judges %s', (_, entries, violations) => {
  const journal = entries.map((events, index) => ({
    events,
    index,
    at: 0,
    elapsedUs: 0,
    wall: 0,
    hasWorkLeft: false,
  }));
  expect(checkQuotas(journal)).toHaveLength(violations);
});
