import type { Settings } from '../../cluster/state/types.js';
import { suggestion } from '../../shared/common/similar.js';
import type { Option } from './option.js';
import { flagOf, OPTION_OF_SETTING, OPTIONS } from './options.js';

/** Setting of the whole cluster. The option of a node gives its value when the cluster forms, and when the option changes. */
export interface ReplicatedOption {
  /** Key of the option. */
  readonly name: string;
  /** Key of the setting in the replicated state. */
  readonly setting: keyof Settings;
  readonly option: Option<number>;
}

/** All replicated settings, in the order of docs/reference/configuration.md. */
export const REPLICATED: readonly ReplicatedOption[] = Object.keys(OPTIONS).flatMap((name) =>
  Object.entries(OPTION_OF_SETTING)
    .filter(([, key]) => key === name)
    .map(([setting, key]) => ({ name, setting: setting as keyof Settings, option: OPTIONS[key] })),
);

/** Finds a replicated setting by its YAML key or flag. Returns an error message if there is none. */
export function findReplicated(name: string): ReplicatedOption | string {
  const isNamed = (key: string): boolean => key === name || flagOf(key) === `--${name.replace(/^--/, '')}`;
  const found = REPLICATED.find((one) => isNamed(one.name));
  if (found !== undefined) return found;
  if (Object.keys(OPTIONS).some(isNamed)) {
    return `${name} is a setting of each node, not of the cluster: change the configuration of the nodes and restart them`;
  }
  const names = REPLICATED.map((one) => one.name);
  return `unknown cluster setting ${name}${suggestion(name, names)}`;
}

/** Describes each given setting that differs from the cluster's value. Each description contains both values. */
export function differentSettings(given: Partial<Settings>, cluster: Settings): string[] {
  return REPLICATED.flatMap(({ name, setting, option }) => {
    const value = given[setting];
    if (value === undefined || value === cluster[setting]) return [];
    return [`${name} = ${option.show(value)} (the cluster has ${option.show(cluster[setting])})`];
  });
}
