import { SET_SCHEDULES_MAX } from '../../../../cluster/node/operations/schedule-sets.js';
import { GearmeshError } from '../../../../cluster/state/errors.js';
import { appliedJson } from '../../../../shared/model/json-shapes.js';
import { toDeclared } from '../../../../shared/model/schedules/schedule-convert.js';
import {
  type Declaration,
  FILE_MIB_MAX,
  pathOfField,
  pathText,
  readDeclaration,
} from '../../../schedule-file/declaration.js';
import { applySchedules } from '../../common/calls/schedule-sets.js';
import { invalid } from '../../common/checks/validate.js';
import type { Call } from './call.js';
import { parseJson, readInline } from './content.js';
import { json, type Reply } from './responses.js';

export const APPLY_OPTIONS = ['dry-run', 'allow-empty', 'id'];

/** The body is the file of `schedules apply` in JSON. A parser for YAML would block the node for too long. */
export async function applySet(call: Call): Promise<Reply> {
  const { exchange, api, options, namespace } = call;
  const dryRun = options.readFlag('dry-run') ?? false;
  const allowEmpty = options.readFlag('allow-empty') ?? false;
  const requestId = options.read('id') ?? '';
  if (requestId !== '') options.jobId('id', requestId);
  const { set, schedules } = declarationOf(await readInline(call, FILE_MIB_MAX << 20, 'a set of schedules'));
  if (schedules.length === 0 && !allowEmpty)
    throw invalid('schedules', 'is empty: to delete all schedules of the set, add allow-empty=true');
  const request = { namespace, set, schedules: toDeclared(schedules), dryRun, allowEmpty, requestId };
  const applied = await exchange.step((step) => applySchedules(api, request, step)).catch(throwWithKeys);
  return json(200, appliedJson(set, dryRun, applied));
}

function declarationOf(body: Buffer): Declaration {
  const content = parseJson(body) as { readonly schedules?: unknown } | null;
  if (Array.isArray(content?.schedules) && content.schedules.length > SET_SCHEDULES_MAX)
    throw invalid('schedules', `has more than ${SET_SCHEDULES_MAX} entries: divide the set`);
  return readDeclaration(content, (path, problem) => {
    throw invalid(pathText(path) || 'body', problem);
  });
}

/** Replaces the fields of gRPC in an error by the keys of the body. */
function throwWithKeys(error: unknown): never {
  if (!(error instanceof GearmeshError) || error.violations.length === 0) throw error;
  const violations = error.violations.map((one) => ({ ...one, field: pathText(pathOfField(one.field)) }));
  const message = `${violations[0]!.field}: ${violations[0]!.description}`;
  throw new GearmeshError(error.code, { message, violations, metadata: error.metadata });
}
