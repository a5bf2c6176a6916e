import type { ByteReader } from '../../base/bytes.js';
import { isValidSetting, settingKeys } from '../settings.js';
import type { State } from '../state.js';
import type { Settings } from '../types.js';
import { answer, refuse } from './result.js';

/**
 * Changes the settings in the command. If one of them is invalid or does not exist at the cluster's feature level, the command is
 * refused and changes nothing.
 */
export function changeSettings(state: State, reader: ByteReader): void {
  const next: Record<keyof Settings, number> = { ...state.settings };
  const keys = settingKeys(state.level);
  let isValid = true;
  for (let left = reader.u32(); left > 0; left--) {
    const key = keys[reader.u32()];
    const value = reader.f64();
    if (key === undefined || !isValidSetting(key, value)) isValid = false;
    else next[key] = value;
  }
  if (state.level >= 2 && next.initialBackoffMs > next.maxBackoffMs) isValid = false;
  if (!isValid || next.dedupeWindowMinMs > next.dedupeWindowMs) {
    refuse(state, 'INVALID_FIELD');
    return;
  }
  state.settings = next;
  answer(state, {});
}
