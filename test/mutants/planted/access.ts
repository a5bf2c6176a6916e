import type { Mutant } from '../mutant.js';

/** Bugs in access control. */
export const ACCESS: readonly Mutant[] = [
  {
    name: 'read not checked again after its wait',
    rule: 'a revoked caller receives nothing that was committed after its revocation',
    faults: ['revoke', 'message-delay'],
    edits: [
      {
        text: 'found = await fetch(); } finally { this.judge.enforceAgain(this.judge.check(permission)); }',
        replacement: 'found = await fetch(); } finally {} if (this.judge.problem !== null) return found;',
      },
    ],
  },
  {
    name: 'access change not checked in apply',
    rule: 'a change of access needs an administrator at its position in the log',
    faults: ['revoked-administrator'],
    edits: [{ text: '!isAdministrator(state, auditedCall.actor)', replacement: 'false' }],
  },
  {
    name: 'open sessions not checked again',
    rule: 'a session ends when its caller loses the permission, even if the session is idle',
    faults: ['revoke', 'ungrant', 'expire'],
    edits: [{ text: 'of [this.#sessions, this.#others]', replacement: 'of [this.#others]' }],
  },
  {
    name: 'snapshot omits a revocation',
    rule: 'a revoked token stays revoked on a node that starts from a snapshot',
    faults: ['crash', 'snapshot', 'revoke'],
    edits: [{ text: 'page.rows.delete(key);', replacement: '' }],
  },
  {
    name: 'new token rejected by a node that lags',
    rule: 'a node catches up before it rejects an unknown token',
    faults: ['partition', 'rotate'],
    edits: [
      { text: 'problem === UNKNOWN_KEY || problem === NO_STATE;', replacement: 'problem === NO_STATE;' },
    ],
  },
  {
    name: 'job list not filtered',
    rule: 'a caller sees only the jobs of its own functions',
    faults: ['rotate'],
    edits: [
      { text: 'const limited = { ...query, among };', replacement: 'const limited = query;' },
      { text: 'jobs: onlyReadable(guard, jobs, permission)', replacement: 'jobs: jobs' },
    ],
  },
  {
    name: 'monitor receives payloads',
    rule: 'the role monitor reads the states of jobs, but not their content',
    faults: ['rotate'],
    foundBy: 'foreign-function',
    edits: [
      {
        text: 'isHidden ? stateOf(job)',
        replacement: 'isHidden ? { ...stateOf(job), payload: job.payload }',
      },
    ],
  },
];
