import type { LeaseStatus as ProtoLeaseStatus } from '../../../../../proto/gen/gearmesh/v1/worker.js';
import type { LeaseStatus } from '../../../../cluster/node/contract/interface.js';
import { toDuration, toTimestampIfSet } from './time.js';

export function toLeaseStatus(status: LeaseStatus | null): ProtoLeaseStatus | undefined {
  if (status === null) return undefined;
  const { cancelRequested, deadlineWall, remainingMs } = status;
  const remaining = remainingMs === null ? undefined : toDuration(remainingMs);
  return { cancelRequested, deadline: toTimestampIfSet(deadlineWall), remaining };
}
