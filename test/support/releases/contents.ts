import { createHash } from 'node:crypto';
import { Client } from '@grpc/grpc-js';
import {
  AccessServiceService,
  ListAuditRequest,
  ListGrantsRequest,
  ListTokensRequest,
} from '../../../proto/gen/gearmesh/v1/access.js';
import {
  type Cluster,
  ClusterServiceService,
  GetClusterRequest,
  GetSettingsRequest,
} from '../../../proto/gen/gearmesh/v1/cluster.js';
import { Consistency, JobView } from '../../../proto/gen/gearmesh/v1/common.js';
import {
  GetGroupRequest,
  GroupServiceService,
  ListGroupsRequest,
} from '../../../proto/gen/gearmesh/v1/group.js';
import { JobServiceService, ListJobsRequest } from '../../../proto/gen/gearmesh/v1/job.js';
import {
  DownloadPayloadRequest,
  PayloadPart,
  PayloadServiceService,
} from '../../../proto/gen/gearmesh/v1/payloads.js';
import {
  ListKeysRequest,
  ListQueuesRequest,
  QueueServiceService,
} from '../../../proto/gen/gearmesh/v1/queue.js';
import { ListSchedulesRequest, ScheduleServiceService } from '../../../proto/gen/gearmesh/v1/schedule.js';
import { channelOf, rawCall } from '../raw.js';
import { until, WAIT_MS } from '../real-cluster.js';

/** Credentials of the administrator of all recorded clusters. */
export const ADMIN = { token: 'the-administrator-of-recorded-releases' };

const CALL_MS = 20_000;
/** Values of up to this many bytes are recorded as text. For longer values, size and digest are recorded. */
const SHOWN_BYTES = 64;
/** Requests a list that is short enough for one page. */
const ONE_PAGE = { consistency: Consistency.LINEARIZABLE, pageSize: 1_000 };

/** A message of the API as JSON. It has every field of the message, so that empty fields are compared too. */
export type Plain = null | boolean | number | string | readonly Plain[] | { readonly [key: string]: Plain };

/** The whole state of a cluster, as returned by the API. */
export interface Contents {
  readonly settings: Plain;
  readonly queues: readonly Plain[];
  readonly schedules: readonly Plain[];
  readonly jobs: readonly Plain[];
  /** The keys of each queue, in the order of `queues`. */
  readonly keys: readonly Plain[];
  readonly groups: readonly Plain[];
  readonly tokens: readonly Plain[];
  readonly grants: readonly Plain[];
  readonly audit: readonly Plain[];
  readonly enforced: boolean;
  /** SHA-256 of each downloaded blob. The key is `<job id> payload` or `<job id> result`. */
  readonly blobs: Readonly<Record<string, string>>;
}

/** Reads the whole state of all namespaces, and the payloads outside the log. */
export async function readContents(endpoint: string): Promise<Contents> {
  // A node closes a connection whose handshake takes 5 s, and concurrent tests can block this process for longer. All calls
  // therefore share the connection that this client keeps open. The first answer shows that its handshake has ended.
  const connected = new Client(...channelOf(endpoint, {}));
  try {
    await until(WAIT_MS, async () => {
      connected.getChannel().getConnectivityState(true);
      await clusterAt(endpoint);
      return true;
    });
    return await readAll(endpoint);
  } finally {
    connected.close();
  }
}

async function readAll(endpoint: string): Promise<Contents> {
  const consistency = Consistency.LINEARIZABLE;
  const view = JobView.FULL;
  const [settings] = await rawCall(
    endpoint,
    ClusterServiceService.getSettings,
    GetSettingsRequest.fromPartial({ consistency }),
    CALL_MS,
    ADMIN,
  );
  const { queues } = await callOnce(
    endpoint,
    QueueServiceService.listQueues,
    ListQueuesRequest.fromPartial({ allNamespaces: true, consistency }),
  );
  const { schedules } = await callOnce(
    endpoint,
    ScheduleServiceService.listSchedules,
    ListSchedulesRequest.fromPartial({ allNamespaces: true, view, consistency }),
  );
  const keys: Plain[] = [];
  for (const queue of queues) {
    const request = ListKeysRequest.fromPartial({
      ...ONE_PAGE,
      namespace: queue.namespace,
      function: queue.function,
    });
    keys.push(
      queue.keys === 0 ? [] : plain((await callOnce(endpoint, QueueServiceService.listKeys, request)).keys),
    );
  }
  const jobs: Plain[] = [];
  const groups: Plain[] = [];
  const blobs: Record<string, string> = {};
  for (const namespace of new Set(queues.map((queue) => queue.namespace))) {
    groups.push(...(await readGroups(endpoint, namespace)));
    let pageToken = '';
    do {
      const request = ListJobsRequest.fromPartial({
        namespace,
        view,
        consistency,
        pageSize: 1_000,
        pageToken,
      });
      const page = await callOnce(endpoint, JobServiceService.listJobs, request);
      for (const job of page.jobs) {
        // The end of a lease moves with the time that the node took to start.
        jobs.push(plain({ ...job, leaseEndsAt: job.leaseEndsAt !== undefined }));
        const { id: jobId, payloadBlob, resultBlob } = job;
        if (payloadBlob !== undefined)
          blobs[`${jobId} payload`] = await digest(endpoint, namespace, jobId, PayloadPart.PAYLOAD);
        if (resultBlob !== undefined)
          blobs[`${jobId} result`] = await digest(endpoint, namespace, jobId, PayloadPart.RESULT);
      }
      pageToken = page.nextPageToken;
    } while (pageToken !== '');
  }
  return {
    settings: plain(settings),
    queues: queues.map(plain),
    schedules: schedules.map(plain),
    jobs,
    blobs,
    keys,
    groups,
    ...(await readAccess(endpoint)),
  };
}

/** Reads each group by itself, because a list has no steps. */
async function readGroups(endpoint: string, namespace: string): Promise<Plain[]> {
  const { listGroups, getGroup } = GroupServiceService;
  const { groups } = await callOnce(
    endpoint,
    listGroups,
    ListGroupsRequest.fromPartial({ ...ONE_PAGE, namespace }),
  );
  const requests = groups.map(({ id }) => GetGroupRequest.fromPartial({ namespace, groupId: id }));
  return Promise.all(requests.map(async (request) => plain(await callOnce(endpoint, getGroup, request))));
}

async function readAccess(
  endpoint: string,
): Promise<Pick<Contents, 'tokens' | 'grants' | 'audit' | 'enforced'>> {
  const { listTokens, listGrants, listAudit, whoAmI } = AccessServiceService;
  const { tokens } = await callOnce(endpoint, listTokens, ListTokensRequest.fromPartial(ONE_PAGE));
  const { grants } = await callOnce(endpoint, listGrants, ListGrantsRequest.fromPartial(ONE_PAGE));
  const { records } = await callOnce(endpoint, listAudit, ListAuditRequest.fromPartial(ONE_PAGE));
  const { enforced } = await callOnce(endpoint, whoAmI, {});
  return { tokens: tokens.map(plain), grants: grants.map(plain), audit: records.map(plain), enforced };
}

/** Returns the local view that one node has of the cluster. Works without a leader. */
export function clusterAt(endpoint: string): Promise<Cluster> {
  const request = GetClusterRequest.fromPartial({ consistency: Consistency.EVENTUAL });
  return callOnce(endpoint, ClusterServiceService.getCluster, request);
}

async function callOnce<Q, A>(
  endpoint: string,
  method: Parameters<typeof rawCall<Q, A>>[1],
  request: Q,
): Promise<A> {
  const [answer] = await rawCall(endpoint, method, request, CALL_MS, { ...ADMIN, downloads: true });
  return answer!;
}

async function digest(
  endpoint: string,
  namespace: string,
  jobId: string,
  part: PayloadPart,
): Promise<string> {
  const request = DownloadPayloadRequest.fromPartial({ namespace, jobId, part });
  const pieces = await rawCall(endpoint, PayloadServiceService.downloadPayload, request, CALL_MS, ADMIN);
  const hash = createHash('sha256');
  for (const { data } of pieces) hash.update(data);
  return hash.digest('hex');
}

function plain(value: unknown): Plain {
  if (value === undefined || value === null) return null;
  if (value instanceof Uint8Array) {
    if (value.length <= SHOWN_BYTES) return Buffer.from(value).toString('latin1');
    return `${value.length} bytes, sha256 ${createHash('sha256').update(value).digest('hex')}`;
  }
  if (Array.isArray(value)) return value.map(plain);
  if (typeof value === 'object') {
    // A time or a duration is compared as one value.
    if ('seconds' in value && 'nanos' in value) return `${value.seconds} s ${value.nanos} ns`;
    return Object.fromEntries(
      // `metadata`, the only map of the API, becomes a list of pairs. In an object, `differences` would take additional keys for
      // new fields of the API and ignore them.
      Object.entries(value).map(([key, inner]) => [
        key,
        plain(key === 'metadata' ? Object.entries(inner).sort() : inner),
      ]),
    );
  }
  return value as boolean | number | string;
}

/**
 * Returns up to 20 differences between recorded contents and those found now, each with its path. Fields that the
 * release did not have yet are ignored, and so is the count of workers, which is not stored.
 */
export function differences(recorded: unknown, found: unknown, path = ''): string[] {
  if (Array.isArray(recorded) && Array.isArray(found)) {
    const lengths =
      recorded.length === found.length ? [] : [`${path}: ${found.length} instead of ${recorded.length}`];
    const inner = recorded.flatMap((one, i) => differences(one, found[i], `${path}[${i}]`));
    return [...lengths, ...inner].slice(0, 20);
  }
  if (isRecord(recorded) && isRecord(found)) {
    // From feature level 10 on, the jobs of the Gearman port have the backoff of the cluster instead of none.
    const keys = recorded.maxBackoff === '0 s 0 ns' ? ['maxAttempts'] : Object.keys(recorded);
    const inner = keys.flatMap((key) =>
      differences(expected(recorded, found, key), found[key], path === '' ? key : `${path}.${key}`),
    );
    return inner.slice(0, 20);
  }
  if (recorded === found || /^queues\[\d+\]\.workers$/.test(path)) return [];
  return [`${path}: ${JSON.stringify(found)} instead of ${JSON.stringify(recorded)}`];
}

/** From feature level 11 on, a declared retention below the 7 days of the cluster is stored, but not in force for failures. */
function expected(recorded: Record<string, unknown>, found: Record<string, unknown>, key: string): unknown {
  const { defaults, declaredDefaults } = recorded;
  if (key !== 'defaults' || !isRecord(defaults) || !isRecord(declaredDefaults)) return recorded[key];
  const { failedRetention } = declaredDefaults;
  const isShort = Number.parseInt(String(failedRetention), 10) < 7 * 86_400;
  const isLifted = isRecord(found.defaults) && found.defaults.failedRetention === null;
  return isShort && isLifted && defaults.failedRetention === failedRetention
    ? { ...defaults, failedRetention: null }
    : defaults;
}

/** Returns the fields that are equal in two readings. Fields that differ depend on the time of the reading. */
export function inCommon(one: Plain, other: Plain): Plain {
  if (Array.isArray(one) && Array.isArray(other) && one.length === other.length) {
    return one.map((inner, i) => inCommon(inner, other[i]));
  }
  if (!isRecord(one) || !isRecord(other)) return one;
  const keys = Object.keys(one).filter(
    (key) => isRecord(one[key]) || Array.isArray(one[key]) || one[key] === other[key],
  );
  return Object.fromEntries(keys.map((key) => [key, inCommon(one[key] as Plain, other[key] as Plain)]));
}

function isRecord(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}
