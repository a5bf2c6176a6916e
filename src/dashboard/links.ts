import type { FunctionName } from '../server/dashboard-backend/view-types.js';
import { href, type Params } from './route.js';

export function functionHref(name: FunctionName): string {
  return href('function', { namespace: name.namespace, function: name.function });
}

/** Returns the URL of a list that shows only the rows of one function. */
export function listHref(
  page: 'jobs' | 'failures' | 'workers' | 'schedules',
  name: FunctionName,
  filters: Params = {},
): string {
  return href(page, { namespace: name.namespace, function: name.function, ...filters });
}

export function groupHref(id: string, namespace: string): string {
  return href('group', { id, namespace });
}

export function jobHref(id: string, namespace?: string): string {
  return href('job', { id, namespace });
}
