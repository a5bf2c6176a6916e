import { readFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { pathToFileURL } from 'node:url';
import { build } from 'esbuild';
import type { CoreOptions } from '../../../src/cluster/state/core.js';
import type { Core } from '../../../src/cluster/state/index.js';

const STATE = 'src/cluster/state';
const COMPARISON = /([\w.]*level) (<|>=) SINCE\.(\w+)/g;

/** The state machine of a release. A *condition* is one comparison of the level, named `ENTRY FILE:LINE` after its entry of `SINCE`. */
export interface SwitchedMachine {
  readonly createCore: (options: CoreOptions) => Core;
  /** The level of each condition. */
  readonly conditions: ReadonlyMap<string, number>;
  readonly switches: {
    /** The conditions that were evaluated below their level. */
    readonly reached: Set<string>;
    /** These conditions behave as at the newest level. */
    disabled: readonly string[];
  };
}

const SWITCHES = `
export const switches = { reached: new Set(), disabled: [] };
export function since(condition, level, first) {
  if (level < first) switches.reached.add(condition);
  return switches.disabled.includes(condition) ? 1 : first;
}`;

/** Bundles the state machine of a checkout, with a switch for each condition. */
export async function switchedMachine(checkout: string): Promise<SwitchedMachine> {
  const folder = join(checkout, STATE);
  const outfile = join(checkout, 'switched-machine.mjs');
  const found: [condition: string, entry: string][] = [];
  const withSwitches = (path: string): string => {
    const lines = readFileSync(path, 'utf8')
      .split('\n')
      .map((line, i) =>
        line.replace(COMPARISON, (_, level, operator, entry) => {
          const condition = `${entry} ${relative(folder, path)}:${i + 1}`;
          found.push([condition, entry]);
          return `${level} ${operator} sinceOf('${condition}', ${level}, SINCE.${entry})`;
        }),
      );
    return `import { since as sinceOf } from 'switches';${lines.join('\n')}`;
  };
  await build({
    stdin: {
      contents: `export * from './core.ts'; export * from './levels.ts'; export * from 'switches';`,
      resolveDir: folder,
    },
    outfile,
    bundle: true,
    packages: 'external',
    platform: 'node',
    format: 'esm',
    plugins: [
      {
        name: 'switches',
        setup(bundle) {
          bundle.onResolve({ filter: /^switches$/ }, ({ path }) => ({ path, namespace: 'switches' }));
          bundle.onLoad({ filter: /^/, namespace: 'switches' }, () => ({ contents: SWITCHES }));
          bundle.onLoad({ filter: new RegExp(STATE) }, ({ path }) => ({
            contents: withSwitches(path),
            loader: 'ts',
          }));
        },
      },
    ],
  });
  const { createCore, switches, SINCE } = await import(pathToFileURL(outfile).href);
  const conditions = new Map(found.sort().map(([condition, entry]) => [condition, SINCE[entry] as number]));
  return { createCore, switches, conditions };
}
