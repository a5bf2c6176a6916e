/** Reads what a cluster has set. */
import { CALLS } from '../../../sdk/client/client.js';
import type { Client } from '../../../sdk/client/index.js';
import type { SetUp } from '../../../shared/model/access-types.js';
import type { Values } from './keys.js';
import type { Cluster, Kind, Thing, Wanted } from './kind.js';

/** The records are read first: that needs an administrator, who may also make all further calls. */
export async function openCluster(
  client: Client,
  set: string,
  signal: AbortSignal,
): Promise<[Cluster, SetUp[]]> {
  const options = { signal };
  const records = await client.access.listSetUps(options);
  const queues = await client.queues.list({ signal, allNamespaces: true });
  const settings = await client.cluster.getSettings(options);
  return [{ set, client, calls: client[CALLS], options, queues, settings }, records];
}

/** Leaves out the values that mean "not set". */
export function withoutUnset({ keys }: Kind, values: Values): Values {
  const isSet = ([name, text]: [string, string | undefined]): boolean =>
    text !== undefined && text !== keys.find((key) => key.name === name)?.unset;
  return Object.fromEntries(Object.entries(values).filter(isSet));
}

export async function readThings(cluster: Cluster, kind: Kind, wanted?: readonly Wanted[]): Promise<Thing[]> {
  const things = await kind.read(cluster, wanted);
  return things.map((thing) => ({ ...thing, kind, values: withoutUnset(kind, thing.values) }));
}

/** Returns the values by setting. A kind without keys, such as a grant, has one setting with all values. */
export function bySetting({ keys }: Kind, values: Values): Map<string, Values> {
  const settings = new Map<string, Values>();
  for (const [name, text] of Object.entries(values)) {
    const setting = keys.find((key) => key.name === name)?.setting ?? '';
    settings.set(setting, { ...settings.get(setting), [name]: text });
  }
  return settings;
}
