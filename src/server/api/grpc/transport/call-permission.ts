/** Checks that an admitted call still has its permission. */

import { inDoubt } from '../../../../cluster/node/operations/in-doubt.js';
import type { Deps } from '../../common/deps.js';
import type { MethodPermission } from '../method-permissions.js';

/** Permissions of the streams that change the state. Their unanswered requests may be applied after the stream has ended. */
const CHANGING: ReadonlySet<MethodPermission> = new Set(['submit', 'work', 'administer']);

/** Throws if the caller has lost the permission. A call that the mode `count` has admitted is not counted again. */
export function checkAgain({ caller }: Deps, permission: MethodPermission): void {
  if (permission !== 'open' && !caller!.may(permission)) caller!.require(permission);
}

/** Calls `end` if the caller loses the permission while the stream is open. */
export function holdPermission(
  { caller }: Deps,
  permission: MethodPermission,
  stream: { onEnd(fn: () => void): void },
  end: (error: unknown) => void,
): void {
  if (permission === 'open') return;
  stream.onEnd(caller!.hold(permission, (error) => end(CHANGING.has(permission) ? inDoubt(error) : error)));
}
