import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parse } from 'yaml';
import { ROOT } from './root.js';

interface Mount {
  /** Name of a volume, or a path that is relative to deploy/. */
  readonly source: string;
  readonly target: string;
}

export interface Service {
  readonly image: string;
  readonly build?: object;
  readonly pull_policy?: string;
  readonly command: readonly string[];
  readonly environment?: Readonly<Record<string, string>>;
  readonly hostname?: string;
  readonly user?: string;
  readonly depends_on?: Readonly<Record<string, { readonly condition: string }>>;
  readonly stop_grace_period?: string;
  readonly read_only?: boolean;
  readonly volumes: readonly (string | Mount)[];
  readonly ports?: readonly string[];
}

interface Compose {
  readonly services: Readonly<Record<string, Service>>;
  readonly volumes: Readonly<Record<string, unknown>>;
}

const text = readFileSync(join(ROOT, 'deploy/compose.yaml'), 'utf8');

export const compose = parse(text, { merge: true }) as Compose;

/** Arguments of the `gearmesh` commands at the top of the compose file. */
export const PREPARATIONS: readonly string[][] = [...text.matchAll(/^# +gearmesh (.+)$/gm)].map(([, line]) =>
  line!.split(' '),
);

export function mountsOf({ volumes }: Service): Mount[] {
  return volumes.map((volume) => {
    if (typeof volume !== 'string') return volume;
    const [source = '', target = ''] = volume.split(':');
    return { source, target };
  });
}
