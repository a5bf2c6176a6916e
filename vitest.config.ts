import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { dirname, join, relative } from 'node:path';
import { defineConfig, type Plugin } from 'vitest/config';
import { DefaultReporter, type TestCase, type TestModule, type TestModuleState } from 'vitest/node';

/** Files that replace modules. They import the sources in every mode, because Vitest cannot replace what Node.js loads. */
const MOCKING = [
  'test/unit/tools/agent/peers.test.ts',
  'test/unit/cluster/storage/real-directories.test.ts',
  'test/torture/checksums-off.test.ts',
  'test/unit/server/access/credentials/egress-proxy.test.ts',
];

/** Files that need a process and modules of their own. Other files without servers share them, which saves most imports. */
const ISOLATED = [
  ...MOCKING,
  // They count executed blocks of code, measure the heap, or change flags of V8.
  'test/unit/cluster/state/{flow-cost,jobs,matching,memory,queue-pages}.test.ts',
  'test/unit/cluster/node/access-source.test.ts',
  'test/unit/cluster/peer/hostile.test.ts',
  // They observe the timers, listeners or warnings of the whole process.
  'test/unit/sdk/client/{endpoints,known-options}.test.ts',
  'test/unit/server/api/grpc/event-listeners.test.ts',
  'test/unit/sdk/worker/{abandoned,credentials}.test.ts',
  // Their fixture removes its certificates after the first file.
  'test/unit/shared/tls/*.test.ts',
];

/** Unit tests that `npm test` leaves to `.ci/run`, because they simulate clusters, work through much data or need another program. */
const SLOW_UNIT = [
  'test/unit/shared/base/cron-reference.test.ts',
  'test/unit/sdk/client/many-calls.test.ts',
  'test/unit/cluster/consensus/{archived-entries,raft-consensus}.test.ts',
  'test/unit/deploy/{alerts-fire,bundle,manifests}.test.ts',
  'test/unit/cluster/node/!(access-source).test.ts',
  'test/unit/cluster/state/{access,conditions,due-from-disk,error-signature,large-bodies,schedules,snapshot}.test.ts',
  'test/unit/cluster/state/{flow-backlog,schedule-random,spill-limits,tables,workflow-properties}.test.ts',
  'test/unit/cluster/storage/{blobs,salvage,spill-store,wal-model,wal-read}.test.ts',
  'test/unit/mutants/mutants.test.ts',
  'test/unit/releases/{hashes,imports,surface}.test.ts',
  'test/unit/server/api/gearman/{decoder,large}.test.ts',
  'test/unit/server/api/grpc/direct-calls.test.ts',
  'test/unit/tidy/summary.test.ts',
  'test/unit/tools/agent/importers/crontab.test.ts',
  'test/unit/tools/backup/prune.test.ts',
  'test/unit/tools/cli/{access-commands,client-commands,exit-codes,help,shown-retries}.test.ts',
];

/** The short simulations of single rules. The longer ones run with the other simulations. */
const RULES = ['test/sim-runs/rules/!(failover|members|stop-turns).test.ts'];

/** The test of a real cluster in `npm test`. */
const SMOKE = ['test/integration/leader-loss.test.ts'];

/** Tests of real clusters that run one at a time. */
const TIMED = [
  // They bound a delay, or fail if a busy machine causes an election.
  'test/fault/{bad-frames,gearman,no-leader,pause,secure,sick,stop}.test.ts',
  // Their load has a fixed rate, so its cost grows when other files slow them down.
  'test/compat/releases/{rollout,upgrade}.test.ts',
];

/** Tests that compare a rate with an earlier one. Other work on the machine slows the cores down, so nothing may run beside them. */
const RATES = ['test/fault/overload.test.ts'];

/** The tests of the package. Unlike other tests of real processes, `.ci/run` runs them with the installed Node.js. */
const INSTALL = ['test/integration/install/*.test.ts'];

/** `.ci/run` omits tests with these tags (docs/internals/tests.md). */
const TAGS = [
  { name: 'long', description: 'run by the parts of the long tier that run whole projects' },
  ...'clusters conformance java php releases ruby runtimes sdks seeds stubs variants volume'
    .split(' ')
    .map((part) => ({ name: `long/${part}`, description: `run by the part "${part}" of the long tier` })),
];

const TEST = join(import.meta.dirname, 'test');

/** Files that are tagged as a whole for the part `clusters`. Their nodes keep all default settings, so fewer files run at once. */
const CLUSTERS = readdirSync(TEST, { recursive: true, encoding: 'utf8' })
  .filter((file) => file.endsWith('.test.ts'))
  .filter((file) => /@module-tag long\/clusters\b/.test(readFileSync(join(TEST, file), 'utf8')))
  .map((file) => `test/${file}`);

const below = (...folders: string[]): string[] => folders.map((folder) => `test/${folder}/**/*.test.ts`);

const DIST = join(import.meta.dirname, 'dist');

/** Resolves the imports of a test to the compiled modules, which Node.js loads itself. They need no transformation and run faster. */
const compiledImports: Plugin = {
  name: 'compiled-imports',
  enforce: 'pre',
  resolveId(path, importer) {
    if (importer === undefined || !path.startsWith('.')) return null;
    const from = relative(import.meta.dirname, importer);
    // Any other importer is a source that a file of `MOCKING` has imported.
    if (MOCKING.includes(from) || !from.endsWith('.test.ts')) return null;
    const compiled = join(DIST, dirname(from), path);
    return path.endsWith('.js') && existsSync(compiled) ? compiled : null;
  },
};

/** Tests of the build. Unit tests use it only with `--mode built`, so that a single one runs without a build. */
const BUILT = {
  globalSetup: 'test/support/build.ts',
  server: { deps: { external: [/\/dist\/(src|esm|proto|test)\//] } },
};

/** A project without the files that the lists above assign to others. Groups run one after the other, in ascending order. */
function project(name: string, groupOrder: number, include: string[], options: Record<string, unknown>) {
  const exclude = [ISOLATED, SLOW_UNIT, RULES, SMOKE, TIMED, RATES, INSTALL, CLUSTERS]
    .flat()
    .filter((files) => !include.includes(files));
  const plugins = 'globalSetup' in options ? [compiledImports] : [];
  // The default limit of `expect.poll` is one second.
  const expect = { poll: { timeout: 45_000 } };
  return {
    plugins,
    test: { name, include, exclude, expect, tags: TAGS, sequence: { groupOrder }, ...options },
  };
}

/** Tests in one process. A large young generation and a collector without threads save a fifth of their CPU time. */
const IN_PROCESS = {
  isolate: false,
  execArgv: ['--max-semi-space-size=64', '--single-threaded-gc'],
  testTimeout: 60_000,
  hookTimeout: 60_000,
};

/** Tests that only compute. `.ci/run` runs them at a low priority, so their duration has no useful bound. */
const COMPUTING = {
  ...IN_PROCESS,
  ...BUILT,
  maxWorkers: availableParallelism(),
  testTimeout: 1_500_000,
  hookTimeout: 1_500_000,
};

/** Only ends a hang. In the long tier, one test or hook can do twenty times the usual work. */
const PROCESSES_MS = process.env.TEST_LONG ? 1_800_000 : 600_000;

/** Tests that start the built program. */
const PROCESSES = {
  ...BUILT,
  testTimeout: PROCESSES_MS,
  hookTimeout: PROCESSES_MS,
};

/**
 * By default, a new node writes 192 MiB of zeros for its log, which takes a third of the CPU time of its start. The projects `smoke`,
 * `timed`, `rates` and `clusters` keep that default.
 */
const SMALL_LOG = { GEARMESH_SEGMENT_BYTES: '8MiB' };

/** Settings of nodes in tests that are not about failover. A busy machine then causes no election, and idle nodes cost less. */
const CALM = { GEARMESH_ELECTION_TIMEOUT_MS: '1500', GEARMESH_HEARTBEAT_MS: '200' };

/** For clusters that share the cores with other tests. A starved node would count as sick, and send its clients away. */
const CROWDED = { GEARMESH_NODE_SICK_MS: '0' };

/** Prints only the tests that fail. A terminal also shows the progress. */
class ShortReporter extends DefaultReporter {
  protected override printTestModule(file: TestModule): void {
    if (file.state() === 'failed') super.printTestModule(file);
  }

  protected override printTestCase(state: TestModuleState, test: TestCase): void {
    if (test.result().state === 'failed') super.printTestCase(state, test);
  }
}

/** Each test file is in exactly one project, and each project in a tier: test/unit/tidy/tiers.test.ts. */
export default defineConfig(({ mode }) => {
  const isBuilt = mode === 'built';
  const unit = { ...IN_PROCESS, ...(isBuilt && BUILT) };
  return {
    test: {
      // Most tests spend a part of their time waiting, so one more file runs than there are cores.
      maxWorkers: availableParallelism() + 1,
      // Many tests fail jobs on purpose, and their workers print those failures.
      onConsoleLog: (text) => !text.startsWith('gearmesh worker '),
      ...(isBuilt && { reporters: [new ShortReporter({ silent: 'passed-only' })] }),
      projects: [
        project('unit', 1, [...below('unit'), ...RULES], unit),
        project('unit-isolated', 1, ISOLATED, { ...unit, isolate: true }),
        project('smoke', 1, SMOKE, { ...PROCESSES, env: CROWDED }),
        project('unit-slow', 3, SLOW_UNIT, { ...unit, testTimeout: 300_000 }),
        project('random', 2, below('random'), COMPUTING),
        project('simulation', 2, below('sim-runs'), COMPUTING),
        project('torture', 2, below('torture'), COMPUTING),
        project('fault', 3, below('fault'), {
          ...PROCESSES,
          env: { ...CROWDED, ...SMALL_LOG },
        }),
        ...['integration', 'browser', 'examples', 'compat', 'agent'].map((name) =>
          project(name, 3, below(name), {
            ...PROCESSES,
            env: { ...CALM, ...SMALL_LOG, ...CROWDED },
          }),
        ),
        project('install', 3, INSTALL, { ...PROCESSES, env: SMALL_LOG }),
        // The scenarios of one file mostly wait, so many run at once. Some wait for the cluster of another one.
        project('conformance', 6, below('conformance'), {
          ...PROCESSES,
          env: SMALL_LOG,
          // In `.ci/run`, they share the cores with the builds of Go and Java.
          maxConcurrency: (process.env.TEST_LONG ? 8 : 4) * availableParallelism(),
          testTimeout: 900_000,
        }),
        // Each file runs a control plane and up to five nodes.
        project('kubernetes', 5, below('kubernetes'), { ...PROCESSES, maxWorkers: availableParallelism() }),
        project('timed', 4, TIMED, { ...PROCESSES, maxWorkers: 1 }),
        project('rates', 8, RATES, PROCESSES),
        project('clusters', 7, CLUSTERS, { ...PROCESSES, maxWorkers: availableParallelism() }),
      ],
    },
  };
});
