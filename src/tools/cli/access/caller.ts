import type { CallerInfo, Client, GearmeshError } from '../../../sdk/client/index.js';

/** Returns the caller as the node sees it. Null for a node of release 0.1.0, which has no access control. */
export function readCaller(client: Client, signal?: AbortSignal): Promise<CallerInfo | null> {
  return client.access.whoAmI({ signal }).catch((error: GearmeshError) => {
    if (error.code === 'UNIMPLEMENTED') return null;
    throw error;
  });
}
