import type { Client, GearmeshError } from '../../sdk/client/index.js';
import { type ClusterFlags, nextCommand } from './cluster/cluster-client.js';
import { type CliContext, printNotice } from './context.js';

/** Makes a change that creates the queue if it is missing. Prints a notice in that case, because the name may be mistyped. */
export async function changeQueue<T>(
  context: CliContext,
  flags: ClusterFlags,
  client: Client,
  fn: string,
  change: () => Promise<T>,
): Promise<T> {
  const isNew = await client.queues.get(fn, { signal: context.signal }).then(
    () => false,
    (error: GearmeshError) => {
      // The rejection of the change names the permission that the caller really needs.
      if (error.reason !== 'NOT_FOUND' && error.reason !== 'PERMISSION_DENIED') throw error;
      return error.reason === 'NOT_FOUND';
    },
  );
  const result = await change();
  if (isNew) {
    const drop = nextCommand(context, flags, { name: 'queues drop', args: [fn] });
    printNotice(context, `warning: ${fn} had no queue, so one was created; if the name is wrong: ${drop}`);
  }
  return result;
}
