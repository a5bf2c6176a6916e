import { changeSettings } from '../../state/commands/cluster.js';
import { requestErasure } from '../../state/commands/erasure.js';
import { levelOfSetting } from '../../state/settings/settings.js';
import type { Settings } from '../../state/types.js';
import { onCluster } from './operation.js';

export const SETTING_OPERATIONS = {
  requestErasure: onCluster({
    permission: 'administer',
    action: 'cluster.erase',
    repeatable: 'same effect',
    plan: (request: object) => ({ command: requestErasure(request) }),
  }),
  changeSettings: onCluster({
    permission: 'administer',
    action: 'settings.change',
    repeatable: 'same effect',
    plan(changes: Partial<Settings>) {
      const keys = Object.keys(changes) as (keyof Settings)[];
      const command = changeSettings(changes);
      const level = Math.max(command.level, ...keys.map(levelOfSetting));
      return {
        command: { ...command, level },
        target: Object.fromEntries(keys.map((key) => [nameOf(key), changes[key]])),
      };
    },
  }),
};

function nameOf(key: string): string {
  return key.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);
}
