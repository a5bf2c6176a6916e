import { join, relative } from 'node:path';
import { build, type Plugin } from 'esbuild';
import { ROOT } from '../support/root.js';
import { type Mutant, mutated, sources } from './mutant.js';

const ENTRY = 'test/sim-runs/cli/child.ts';
/** The Raft library, a port of etcd's Raft. Unlike other npm packages it is bundled, because bugs are planted in it. */
const PORT_PACKAGE = /^@coaty\/consensus\.raft(\/|$)/;

/** Defines `require`, which CommonJS packages need inside an ES module. */
const REQUIRE = `import { createRequire as __createRequire } from 'node:module';
const require = __createRequire(import.meta.url);`;

/** Returns the path of the bundle of a mutant. */
function bundleOf(name: string): string {
  return join(ROOT, 'build/mutants', `${name.replaceAll(/[^A-Za-z0-9]+/g, '-')}.mjs`);
}

/** Bundles the simulator with the planted bug; null: without a bug. Returns the path of the bundle. */
export async function bundle(mutant: Mutant | null): Promise<string> {
  const outfile = bundleOf(mutant?.name ?? 'as it is');
  await build({
    absWorkingDir: ROOT,
    entryPoints: [ENTRY],
    outfile,
    bundle: true,
    platform: 'node',
    format: 'esm',
    target: 'node20',
    logLevel: 'warning',
    banner: { js: REQUIRE },
    plugins: mutant === null ? [packages] : [packages, plant(mutant)],
  });
  return outfile;
}

/** Keeps npm packages external, except the Raft library. */
const packages: Plugin = {
  name: 'packages',
  setup(of) {
    of.onResolve({ filter: /^[^./]/ }, ({ path, importer }) => {
      if (path.startsWith('node:') || importer === '') return null;
      // Imports within the library and its own dependencies are resolved as usual, so they are bundled too.
      if (PORT_PACKAGE.test(path) || importer.includes('/@coaty/')) return null;
      return { path, external: true };
    });
  },
};

function plant(mutant: Mutant): Plugin {
  const changed = mutated(mutant, sources());
  return {
    name: 'plant',
    setup(of) {
      const planted = new Set<string>();
      of.onLoad({ filter: /\.(ts|js)$/ }, ({ path }) => {
        const file = relative(ROOT, path);
        const contents = changed.get(file);
        if (contents === undefined) return null;
        planted.add(file);
        return { contents, loader: file.endsWith('.ts') ? 'ts' : 'js' };
      });
      of.onEnd(() => {
        const missing = [...changed.keys()].filter((file) => !planted.has(file));
        if (missing.length === 0) return null;
        return { errors: [{ text: `mutant ${mutant.name}: ${missing.join(', ')} is not in the simulator` }] };
      });
    },
  };
}
