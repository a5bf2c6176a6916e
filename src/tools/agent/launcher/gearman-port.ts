/** Checks the key `gearman`. The launcher itself opens no port. */
import { hostsOf } from '../../../sdk/client/connection/addresses.js';
import { accountOf, OWN_UID } from './accounts.js';
import { checkField, type Reading, STOP_AFTER_MS } from './definitions.js';
import type { GearmanPlan, GearmanSettings } from './messages.js';

const NODE_PORT = 4730;

/** `endpoints` and `hasTls` are those of gRPC. */
export function gearmanSettings(
  { file, content }: Reading,
  endpoints: readonly string[],
  hasTls: boolean,
): GearmanSettings | undefined {
  if (content.gearman === undefined) return undefined;
  const entry = 'listen' in content.gearman ? content.gearman : { listen: content.gearman };
  const { listen } = entry;
  const nodes = entry.nodes ?? endpoints.flatMap(hostsOf).map((host) => ({ host, port: NODE_PORT }));
  const isOwn = nodes.some(
    ({ host, port }) => port === listen.port && (host === 'localhost' ? '127.0.0.1' : host) === listen.host,
  );
  if (isOwn) {
    const advice = 'set "endpoints", or list the Gearman ports of the nodes in gearman.nodes';
    file.report(['gearman'], `${listen.host}:${listen.port} would forward to itself: ${advice}`);
  }
  if (entry.tls && !hasTls) file.report(['gearman', 'tls'], 'needs tls-ca');
  return { listen, nodes, hasTls: entry.tls ?? hasTls };
}

/** `uids`: the users of the programs. */
export async function gearmanPlan(
  { file, content }: Reading,
  uids: readonly number[],
): Promise<GearmanPlan | undefined> {
  if (content.gearman === undefined) return undefined;
  const users = ('listen' in content.gearman && content.gearman.users) || [];
  const stopAfterMs = content['stop-after'] ?? STOP_AFTER_MS;
  if (typeof users === 'string') return { stopAfterMs };
  const accounts = await checkField(file, ['gearman', 'users'], () => Promise.all(users.map(accountOf)));
  return { stopAfterMs, uids: [0, OWN_UID, ...uids, ...(accounts ?? []).map(({ uid }) => uid)] };
}
