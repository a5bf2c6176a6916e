import type { HeldInfo, Limit } from '../../../sdk/client/index.js';
import { showMs } from '../../../shared/base/time/durations.js';
import { counted } from './plural.js';

/** For example "5 running, 100 starts per 1m". */
export function limitText({ running, starts, perMs }: Required<Limit>): string {
  const parts = [
    running > 0 && `${running} running`,
    starts > 0 && `${counted(starts, 'start')} per ${showMs(perMs)}`,
  ];
  return parts.filter(Boolean).join(', ') || 'no limit';
}

/** Short names of the limits that hold jobs back. */
export const HELD_BY: Readonly<Record<HeldInfo['reason'], string>> = {
  running: 'concurrency of the function',
  rate: 'rate of the function',
  'key-running': 'concurrency of the key',
  'key-rate': 'rate of the key',
  'key-paused': 'pause',
  'key-order': 'earlier job',
  'key-failed': 'failed job',
  'shared-running': 'shared concurrency',
  'shared-rate': 'shared rate',
  'shared-cost': 'shared cost',
  'shared-paused': 'pause of the shared limit',
  'quota-running': 'quota of the namespace',
  other: 'a limit',
};
