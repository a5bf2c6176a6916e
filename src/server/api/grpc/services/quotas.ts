import type {
  ListNamespacesRequest,
  ListNamespacesResponse,
  SetQuotaRequest,
  SetQuotaResponse,
} from '../../../../../proto/gen/gearmesh/v1/queue.js';
import { QUOTA_BYTES_MAX } from '../../../../cluster/state/types.js';
import { readOptions } from '../../common/checks/read-options.js';
import { Checker } from '../../common/checks/validate.js';
import { toRevision } from '../../common/convert/revision.js';
import type { Deps } from '../../common/deps.js';
import type { Call } from '../transport/call.js';

const PAGE_SIZE = 1_000;

export async function setQuota(
  { api }: Deps,
  request: SetQuotaRequest,
  { signal }: Call,
): Promise<SetQuotaResponse> {
  const checker = new Checker();
  const { jobs, bytes, functions, running } = request;
  const namespace = checker.namespace('namespace', request.namespace);
  // Grants take patterns, so a caller may expect that here too, and would then have limited nothing.
  if (namespace.includes('*')) checker.add('namespace', 'must name one namespace, not a pattern');
  if (bytes !== undefined) checker.count('bytes', bytes, 0, QUOTA_BYTES_MAX);
  checker.throwIfInvalid();
  const { revision } = await api.change(
    'setQuota',
    { namespace, jobs, bytes, functions, running },
    { signal },
  );
  return { revision: toRevision(revision) };
}

/** The token of a page is the last name of the previous one. */
export async function listNamespaces(
  { api }: Deps,
  request: ListNamespacesRequest,
  call: Call,
): Promise<ListNamespacesResponse> {
  const checker = new Checker();
  const after = checker.optionalName('page_token', request.pageToken);
  const read = readOptions(checker, request, call);
  checker.throwIfInvalid();
  const rest = (await api.flow.listNamespaces(read)).filter(({ name }) => name > after);
  const namespaces = rest.sort((a, b) => (a.name < b.name ? -1 : 1)).slice(0, PAGE_SIZE);
  return { namespaces, nextPageToken: rest.length > PAGE_SIZE ? namespaces.at(-1)!.name : '' };
}
