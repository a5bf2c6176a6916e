import type { Role } from '../../state/access/types.js';

interface PermissionRule {
  /** Roles that have the permission. The role `admin` has all permissions. */
  readonly roles: readonly Role[];
  /**
   * - `function`: the patterns of the grant must match the function.
   * - `cluster`: both patterns of the grant must be `*`.
   * - `caller`: a valid credential is enough. `anonymous` needs any grant.
   */
  readonly scope: 'function' | 'cluster' | 'caller';
  /** Completes the sentence "the caller may not …". */
  readonly action: string;
}

/** All permissions. Each call of a node needs one of them. Those of the role `monitor` must reveal no content and no error text. */
export const PERMISSIONS = {
  connect: {
    roles: ['viewer', 'submitter', 'worker', 'operator', 'monitor'],
    scope: 'caller',
    action: 'call this node',
  },
  readStates: {
    roles: ['viewer', 'submitter', 'operator', 'monitor'],
    scope: 'function',
    action: 'read the states of jobs',
  },
  readJobs: {
    roles: ['viewer', 'submitter', 'operator'],
    scope: 'function',
    action: 'read jobs and schedules',
  },
  readPayload: {
    roles: ['viewer', 'submitter', 'worker', 'operator'],
    scope: 'function',
    action: 'read payloads',
  },
  readKeys: { roles: ['viewer', 'submitter', 'operator'], scope: 'function', action: 'read keys' },
  readQueues: {
    roles: ['viewer', 'submitter', 'operator', 'monitor'],
    scope: 'function',
    action: 'read queues',
  },
  readWorkers: { roles: ['viewer', 'operator', 'monitor'], scope: 'function', action: 'list workers' },
  submit: { roles: ['submitter'], scope: 'function', action: 'submit jobs and create schedules' },
  cancel: { roles: ['submitter', 'operator'], scope: 'function', action: 'cancel jobs and delete schedules' },
  updateJobs: {
    roles: ['submitter', 'operator'],
    scope: 'function',
    action: 'change the priority and time of jobs',
  },
  runSchedules: {
    roles: ['submitter', 'operator'],
    scope: 'function',
    action: 'pause, resume, trigger and backfill schedules',
  },
  upload: { roles: ['submitter', 'worker'], scope: 'function', action: 'upload payloads and results' },
  work: { roles: ['worker'], scope: 'function', action: 'run jobs' },
  operate: { roles: ['operator'], scope: 'function', action: 'retry jobs, delete jobs and change queues' },
  readCluster: {
    roles: ['viewer', 'operator', 'monitor'],
    scope: 'cluster',
    action: 'read the status, settings and metrics of the cluster',
  },
  administer: { roles: [], scope: 'cluster', action: 'change the cluster' },
  backUp: { roles: [], scope: 'cluster', action: 'back up the cluster' },
  manageAccess: { roles: [], scope: 'cluster', action: 'manage access' },
} as const satisfies Record<string, PermissionRule>;

export type Permission = keyof typeof PERMISSIONS;
