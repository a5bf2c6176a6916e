import { levelOfSetting } from '../../state/settings.js';
import type { Settings } from '../../state/types.js';
import type { CallOptions, ChangeResult } from '../contract/interface.js';
import { auditedChange } from './audit.js';
import { needsLevel } from './needs-level.js';
import type { Running } from './running.js';

/** Throws if one of the settings does not exist at the cluster's feature level. */
export function changeSettings(
  running: Running,
  changes: Partial<Settings>,
  call: CallOptions,
): Promise<ChangeResult> {
  const target: Record<string, number> = {};
  for (const [key, value] of Object.entries(changes)) {
    const name = key.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);
    needsLevel(running, levelOfSetting(key as keyof Settings), `the setting ${name}`);
    target[name] = value;
  }
  return auditedChange(running, call, {
    action: 'settings.change',
    target,
    bytes: 1_024,
    repeatable: true,
    encode: (builder) => builder.settings(changes),
  });
}
