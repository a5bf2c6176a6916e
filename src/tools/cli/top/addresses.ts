import { isLoopback } from '../../../sdk/client/connection/addresses.js';
import type { GearmeshError } from '../../../sdk/client/index.js';
import { CliError } from '../cli-error.js';
import { type ClusterFlags, withClient } from '../cluster/cluster-client.js';
import { connectionOf } from '../cluster/connection.js';
import { type Credentials, credentialsOf } from '../cluster/credentials.js';
import type { CliContext } from '../context.js';

export const HTTP_HINT = 'name the HTTP port of a node with --http HOST:PORT';

/** How to reach the dashboard of a cluster. */
export interface DashboardSource extends Credentials {
  /** `host:port` of the HTTP listeners. */
  readonly addresses: readonly string[];
  /** Name of the cluster; null if the user gave the address. */
  readonly cluster: string | null;
}

/** Returns the address in --http, or else asks the cluster for the addresses of its nodes. Throws CliError. */
export async function findDashboard(
  context: CliContext,
  flags: ClusterFlags & { readonly http?: string },
): Promise<DashboardSource> {
  if (flags.http !== undefined)
    return { ...credentialsOf(context.environment, flags), addresses: [flags.http], cluster: null };
  const { endpoints, ...credentials } = connectionOf(context, flags);
  const { name, nodes, answeredBy } = await withClient(
    context,
    flags,
    (client) =>
      client.cluster
        .get({ consistency: 'eventual', signal: context.signal })
        .catch((error: GearmeshError) => {
          throw error.reason === 'PERMISSION_DENIED'
            ? new CliError('PERMISSION', error.message, HTTP_HINT)
            : error;
        }),
    { isRepair: true },
  );
  const addresses = [...nodes]
    .sort((a, b) => Number(b.name === answeredBy) - Number(a.name === answeredBy))
    .map((node) => node.httpAddress)
    .filter((address) => isReachableFrom(endpoints[0]!, address));
  if (addresses.length > 0) return { ...credentials, addresses, cluster: name };
  throw new CliError(
    'UNAVAILABLE',
    'no node advertises an HTTP address that this machine can reach',
    HTTP_HINT,
  );
}

/** False for the loopback address of a remote node: here it belongs to another program. */
export function isReachableFrom(known: string, advertised: string): boolean {
  return advertised !== '' && (isLoopback(known) || !isLoopback(advertised));
}
