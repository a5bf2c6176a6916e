import type { ConnectionOptions } from 'node:tls';
import type { SecureCluster } from './secure-cluster.js';

const OWN = { namespace: 'default', function: 'own.*' } as const;

/** The grants of the callers in the access matrices of the Gearman and HTTP ports. */
export const PERMITS = {
  anonymous: [],
  ungranted: [],
  viewer: [{ role: 'viewer', ...OWN }],
  submitter: [{ role: 'submitter', ...OWN }],
  worker: [{ role: 'worker', ...OWN }],
  operator: [{ role: 'operator', ...OWN }],
  monitor: [{ role: 'viewer', namespace: '*', function: '*' }],
  administrator: [{ role: 'admin' }],
} as const;

export type CallerName = keyof typeof PERMITS;
export const CALLERS = Object.keys(PERMITS) as CallerName[];

/** Returns the TLS options of a new caller `cert:NAME` with these grants. */
export async function certified(
  secure: SecureCluster,
  name: string,
  permits: Parameters<SecureCluster['grant']>[1],
): Promise<ConnectionOptions> {
  const { cert, key } = await secure.ca.client(name);
  await secure.grant(`cert:${name}`, permits);
  return { ...secure.tls, cert, key };
}

/** Returns the TLS options of each caller. All except `anonymous` have a client certificate. */
export async function certifiedCallers(
  secure: SecureCluster,
): Promise<Record<CallerName, ConnectionOptions>> {
  const entries = CALLERS.map(async (name) => [
    name,
    name === 'anonymous' ? secure.tls : await certified(secure, name, PERMITS[name]),
  ]);
  return Object.fromEntries(await Promise.all(entries));
}
