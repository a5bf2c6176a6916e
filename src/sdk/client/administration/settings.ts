import { Settings as WireSettings } from '../../../../proto/gen/gearmesh/v1/cluster.js';
import type { Duration } from '../../../../proto/gen/google/protobuf/duration.js';
import { fromDuration, toDuration } from '../../../shared/model/jobs/convert.js';

type DurationKey = {
  [K in keyof WireSettings]-?: Duration extends NonNullable<WireSettings[K]> ? K : never;
}[keyof WireSettings];

/**
 * Settings of the cluster. The names are those of the message `Settings` in the protocol, e.g. `jobsMax`. Durations
 * are in milliseconds and their names end with `Ms`, e.g. `retentionMs`.
 */
export type ClusterSettings = {
  readonly [K in keyof WireSettings as K extends DurationKey ? `${K}Ms` : K]?: number;
};

export function fromSettings(settings: WireSettings): ClusterSettings {
  const known = Object.entries(settings).filter(([, value]) => value !== undefined);
  return Object.fromEntries(
    known.map(([key, value]: [string, number | Duration]) =>
      typeof value === 'number' ? [key, value] : [`${key}Ms`, fromDuration(value)],
    ),
  );
}

/** Converts settings to the protocol. Throws RangeError for an unknown name, or a duration that is not a number. */
export function toSettings(changes: ClusterSettings): WireSettings {
  const settings = WireSettings.create();
  const entries = Object.entries(changes).filter(([, value]) => value !== undefined);
  const wire = entries.map(([name, value]) => {
    const key = name.replace(/Ms$/, '');
    if (!(key in settings)) throw new RangeError(`'${name}' is not a setting of the cluster`);
    return [key, key === name ? value : toDuration(value)];
  });
  return { ...settings, ...Object.fromEntries(wire) };
}
