/** Lets an import create each of its jobs once, and in their order. Its progress is one window, whatever the number of its jobs. */
import { exceeds } from '../reserves.js';
import type { State } from '../state.js';
import type { Turn } from '../turn.js';
import { refuseByLimit, setVerdict, type Verdict } from './verdict.js';

/** Refuses a job that is not the next one of its import. `limitValue` is then the position of the next one. */
export function checkTurn(state: State, namespace: string, turn: Turn, into: Verdict): void {
  const next = state.windows.progress(namespace, turn.importId, state.elapsedUs);
  if (next !== turn.position) {
    setVerdict(into, 'created', 0, 'WRONG_STATE');
    into.limit = 'turn';
    into.limitValue = next;
  } else if (into.refusal === null && into.disposition !== 'created') {
    setVerdict(into, 'created', 0, 'WRONG_STATE');
    into.limit = 'unique';
  } else if (next === 0 && exceeds(state, 'windowsMax', namespace, state.windows.ofImports)) {
    refuseByLimit(into, 'windowsMax', state.settings.windowsMax);
  }
}

export function takeTurn(state: State, namespace: string, { importId, position, rememberMs }: Turn): void {
  state.windows.setProgress(namespace, importId, position + 1, state.elapsedUs + rememberMs * 1000);
}
