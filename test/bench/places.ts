import type { EndpointOrder } from '../../src/sdk/client/index.js';

/** Whether all clients and workers use the leader (the SDK option `order: 'leader'`) or are spread over the nodes. */
export type Places = 'leader' | 'spread';

/** Returns the endpoints for client or worker number `i`, from 0. */
export function placed(
  endpoints: readonly string[],
  i: number,
  places: Places,
): { endpoints: readonly string[]; order: EndpointOrder } {
  if (places === 'leader') return { endpoints, order: 'leader' };
  const first = endpoints[i % endpoints.length]!;
  return { endpoints: [first, ...endpoints.filter((one) => one !== first)], order: 'listed' };
}

/** Returns the servers that clients and workers use. The leader must come first in `servers`. */
export function used<T>(servers: readonly T[], places: Places): readonly T[] {
  return places === 'leader' ? servers.slice(0, 1) : servers;
}
