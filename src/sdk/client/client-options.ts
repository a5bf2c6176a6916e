/** The options of a client and of its reads. */

import {
  ENDPOINT_ORDERS,
  type Known,
  READ_OPTIONS,
  SECURITY_OPTIONS,
  TRANSPORTS,
  VIEWS,
} from '../../shared/model/known-options.js';
import type { ClientOptions, ReadOptions } from '../../shared/model/types.js';
import { JOB_FILTER, type JobFilter } from './administration/job-filter.js';

export interface GetOptions extends ReadOptions {
  /** `full` also returns payload, result, checkpoint, logs, and the stacks and details of errors. Default `basic`. */
  readonly view?: 'basic' | 'full';
}

export interface ListOptions extends GetOptions, JobFilter {
  /** Order by time of acceptance. Default `oldest-first`. */
  readonly order?: 'oldest-first' | 'newest-first';
  /** Jobs per request, 1 to 1,000. Default 100. */
  readonly pageSize?: number;
  /** Called at the end if the list may lack jobs that were evicted. They had ended up to this time. */
  readonly onEvicted?: (until: Date) => void;
}

export interface WatchOptions extends ReadOptions {}

export interface FailuresOptions extends ReadOptions {
  /** Default: all functions. */
  readonly function?: string;
}

export const CLIENT_OPTIONS: Known<ClientOptions> = {
  ...SECURITY_OPTIONS,
  endpoints: true,
  namespace: true,
  connections: true,
  callsPerConnection: true,
  order: ENDPOINT_ORDERS,
  timeoutMs: true,
  connectTimeoutMs: true,
  refusedMs: true,
  payloadBytesMax: true,
  channelOptions: true,
  transport: TRANSPORTS,
};
export const GET_OPTIONS: Known<GetOptions> = { ...READ_OPTIONS, view: VIEWS };
export const LIST_OPTIONS: Known<ListOptions> = {
  ...GET_OPTIONS,
  ...JOB_FILTER,
  order: ['oldest-first', 'newest-first'],
  pageSize: true,
  onEvicted: true,
};
export const FAILURES_OPTIONS: Known<FailuresOptions> = { ...READ_OPTIONS, function: 'condition' };
