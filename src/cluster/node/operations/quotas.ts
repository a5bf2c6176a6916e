import type { FieldsOf } from '../../state/commands/declare.js';
import { setQuota } from '../../state/commands/quotas.js';
import { onCluster } from './operation.js';

export const QUOTA_OPERATIONS = {
  // The subject is the cluster, so that no role within the namespace can lift its quota.
  setQuota: onCluster({
    permission: 'administer',
    action: 'quota.set',
    repeatable: 'same effect',
    plan: (request: FieldsOf<typeof setQuota>) => ({ command: setQuota(request), target: { ...request } }),
  }),
};
