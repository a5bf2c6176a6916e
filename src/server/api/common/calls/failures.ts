import {
  type ListFailuresRequest,
  type ListFailuresResponse,
  FailureGroup as ProtoGroup,
} from '../../../../../proto/gen/gearmesh/v1/job.js';
import type { FailureGroup } from '../../../../cluster/state/types.js';
import { readOptions } from '../checks/read-options.js';
import { Checker } from '../checks/validate.js';
import { toJobError } from '../convert/convert.js';
import { toTimestamp } from '../convert/time.js';
import type { Cancellable, Deps } from '../deps.js';
import { FAILURE_GROUPS_MAX } from '../limits.js';

export async function listFailures(
  deps: Deps,
  request: ListFailuresRequest,
  call: Cancellable,
): Promise<ListFailuresResponse> {
  const checker = new Checker();
  const namespace = checker.namespace('namespace', request.namespace);
  const fn = checker.optionalName('function', request.function);
  const read = readOptions(checker, request, call);
  checker.throwIfInvalid();
  return toFailures(await deps.api.listFailures(namespace, fn, read), deps.limits.pageBytes);
}

/** Converts the first groups, up to about `bytesMax`. */
export function toFailures(all: readonly FailureGroup[], bytesMax: number): ListFailuresResponse {
  const groups: ProtoGroup[] = [];
  let bytes = 0;
  for (const { code, message, ...one } of all.slice(0, FAILURE_GROUPS_MAX)) {
    if (bytes > bytesMax) break;
    const group: ProtoGroup = {
      function: one.function,
      errorSignature: one.signature,
      jobs: one.jobs,
      unacknowledged: one.unacknowledged,
      firstAt: toTimestamp(one.firstWall),
      lastAt: toTimestamp(one.lastWall),
      error: toJobError({ code, message, details: new Uint8Array(0) }),
      exampleJobId: one.exampleId,
    };
    bytes += ProtoGroup.encode(group).finish().length;
    groups.push(group);
  }
  return { groups, omitted: all.length - groups.length };
}
