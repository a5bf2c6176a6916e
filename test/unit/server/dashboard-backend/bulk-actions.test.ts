import { expect, it } from 'vitest';
import type { BulkRequest } from '../../../../src/cluster/node/contract/bulk.js';
import type { NodeApi } from '../../../../src/cluster/node/contract/interface.js';
import { errorTest, exactSignature } from '../../../../src/cluster/state/jobs/error-signature.js';
import { changeMany } from '../../../../src/server/dashboard-backend/bulk-actions.js';
import type { Clock } from '../../../../src/shared/base/time/clock.js';

it('an action on a group with a * leaves the group of a status', async () => {
  let selected: string[] = [];
  const changeJobs = async ({ filter }: BulkRequest) => {
    const selects = errorTest('', filter.errorSignature ?? '');
    selected = ['returned 7', 'returned 503'].filter((message) => selects({ code: 'Error', message }));
    return { after: 0, changed: selected.length, skipped: 0, isDone: true };
  };
  const group = { namespace: 'default', function: 'f', signature: exactSignature('Error: returned *') };
  const position = { since: 0, lastJob: 9, index: 9, after: 0, changed: 0, skipped: 0 };
  await changeMany(
    { changeJobs } as unknown as NodeApi,
    { monotonicMs: () => 0 } as Clock,
    { do: 'delete-failures', unacknowledged: false, ...group, ...position },
    {},
  );
  expect(selected).toEqual(['returned 7']);
});
