/** Carries a change of a replicated setting from the configuration of a node into its cluster. */
import type { GearmeshNode } from '../../cluster/node/index.js';
import { GearmeshError } from '../../cluster/state/errors.js';
import type { Log } from '../../shared/base/log.js';
import { type Clock, sleep } from '../../shared/base/time/clock.js';
import { differentSettings, type ServerConfig } from '../config/index.js';

type Given = ServerConfig['givenSettings'];

/** The latest value that the configuration has had for each replicated setting. A start without the file therefore changes nothing. */
const NOTE = 'given-settings';
const RETRY_MS = 1_000;

/**
 * Applies the values that have changed since the node last had them. An unchanged value does not apply again, because the cluster may have
 * got a newer one since. Without a note, as on a new disk, all values count as unchanged. Rejects if the cluster rejects the change.
 */
export async function applyGivenSettings(
  node: GearmeshNode,
  given: Given,
  { clock, log }: { readonly clock: Clock; readonly log: Log },
): Promise<void> {
  await node.ready;
  const noteFailed = (error: unknown): null => {
    log.warn('config.note_failed', { err: error });
    return null;
  };
  const previous = (await node.notes.readNote(NOTE).catch(noteFailed)) as Given | null;
  const changes: Given = Object.fromEntries(
    Object.entries(given).filter(([key, value]) => value !== (previous ?? given)[key as keyof Given]),
  );
  const actor = { principal: `node:${node.name}`, groups: [], credential: '', address: '' };
  for (;;) {
    if (node.phase === 'draining' || node.phase === 'stopped') return;
    const different = differentSettings(changes, node.settings()).join(', ');
    if (different === '') break;
    try {
      await node.change('changeSettings', changes, { actor });
      log.info('config.applied', {}, different);
      break;
    } catch (error) {
      if (!(error instanceof GearmeshError)) throw error;
      if (!error.retryable && error.outcome !== 'UNKNOWN')
        throw new Error(`the cluster rejects ${different}: ${error.message}; correct the configuration`);
      await sleep(clock, RETRY_MS);
    }
  }
  const latest = { ...previous, ...given };
  if (JSON.stringify(previous) !== JSON.stringify(latest))
    await node.notes.writeNote(NOTE, latest).catch(noteFailed);
  const outdated = differentSettings(given, node.settings()).join(', ');
  if (outdated !== '')
    log.warn(
      'config.ignored',
      {},
      `${outdated}; correct the configuration, or use "gearmesh cluster settings set"`,
    );
}
