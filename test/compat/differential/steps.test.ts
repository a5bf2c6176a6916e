/**
 * Goal: a random program of steps, with `catch`, `finally`, effects outside steps and late awaits, has the effects that it had with
 * the last release, also if a released and a present worker share its job.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { SeededRandom } from '../../simulator/random.js';
import { GO_ENVIRONMENT, go, hasGo } from '../../support/go.js';
import { HAS_PYTHONS, KEEP_BYTECODE, PYTHONS } from '../../support/python.js';
import { RealCluster } from '../../support/real-cluster.js';
import { unpackSdk } from '../../support/releases/sdk-sources.js';
import { REQUIRED } from '../../support/required.js';
import { ROOT } from '../../support/root.js';
import { seeds } from '../../support/tier.js';
import { LAST_RELEASE, PRESENT } from './compare.js';

const FOLDER = join(ROOT, 'test/compat/differential/steps');

interface Program {
  readonly kind: string;
  readonly name: string;
  readonly a?: Program;
  readonly b?: Program;
}

/** `flaky` fails once, and `refuse` for good. Parallel branches do not fail for good, because their effects would depend on time. */
function programOf(random: SeededRandom, name: string, depth: number, isParallel: boolean): Program {
  if (depth === 0)
    return { kind: random.pick(['act', 'flaky', 'sleep', 'note', isParallel ? 'flaky' : 'refuse']), name };
  const kind = random.pick([
    'then',
    'catch',
    'undo',
    'finally',
    'all',
    'late',
    ...(isParallel ? ['wrap', 'wrap'] : ['then']),
  ]);
  const part = (side: string) =>
    programOf(random, name + side, depth - 1, isParallel || kind === 'all' || kind === 'late');
  return { kind, name, a: part('a'), b: part('b') };
}

const PROGRAMS = new Map(
  seeds(40, 300).map((seed) => [seed, programOf(new SeededRandom(seed), 's', 3, false)]),
);

/** By seed: the end of the job, each effect inside a step, and the different ones outside. `process`: the effects on the worker. */
type Effects = Record<string, string[]>;
type Command = { readonly args: string[]; readonly env?: NodeJS.ProcessEnv };

let cluster: RealCluster;
beforeAll(async () => {
  // A busy machine must not cost a worker its jobs.
  const flags = ['--workers-ack-timeout-ms', '60000', '--workers-session-grace-ms', '120000'];
  cluster = await RealCluster.start({ nodes: 1, flags });
});
afterAll(() => cluster.remove());

const COMMANDS = {
  async typescript(sdk?: string): Promise<Command> {
    const entry = sdk ? join(sdk, 'sdk.mjs') : join(ROOT, 'dist/src/sdk/worker/index.js');
    return { args: [process.execPath, join(FOLDER, 'program.mjs'), entry] };
  },
  async python(sdk = join(ROOT, 'sdk/python/src')): Promise<Command> {
    return { args: [PYTHONS.newest, join(FOLDER, 'program.py')], env: { ...KEEP_BYTECODE, PYTHONPATH: sdk } };
  },
  async go(sdk = join(ROOT, 'sdk/go'), version = ''): Promise<Command> {
    const program = join(cluster.directory, `program-${version}`);
    await go(sdk, ['build', '-gcflags=-N -l', '-ldflags=-s', '-o', program, join(FOLDER, 'program.go')]);
    return { args: [program], env: GO_ENVIRONMENT };
  },
};

/** Runs all programs on the workers together. Also returns the number of jobs with actions on several of them. */
async function observe(
  fn: string,
  commands: readonly Command[],
): Promise<{ effects: Effects; shared: number }> {
  const lines: { id: string; effect: string; worker: number }[] = [];
  const workers = commands.map(({ args: [program, ...args], env }, worker) => {
    const environment = { ...process.env, ...env, GEARMESH_ENDPOINT: cluster.endpoints[0] };
    const child = spawn(program!, [...args, fn], { env: environment, stdio: ['pipe', 'pipe', 'inherit'] });
    const output = createInterface(child.stdout).on('line', (line) => {
      const [id, ...words] = line.split(' ');
      lines.push({ id: id!, effect: words.join(' '), worker });
    });
    return { child, ready: once(output, 'line'), closed: once(child, 'close') };
  });
  const client = cluster.client();
  const run = async ([seed, program]: [number, Program]) => {
    const { jobId: id } = await client.submit(
      fn,
      { ...program },
      { retry: { maxAttempts: 20, initialBackoffMs: 1 } },
    );
    return {
      seed,
      id,
      end: await client.watch(id).result.then(
        () => 'succeeded',
        () => 'failed',
      ),
    };
  };
  const ended = Promise.all(workers.map(({ ready }) => ready)).then(() =>
    Promise.all([...PROGRAMS].map(run)),
  );
  const crashed = Promise.race(workers.map(({ closed }) => closed)).then(() => null);
  const jobs = await Promise.race([ended, crashed]).finally(() => {
    for (const { child } of workers) child.stdin.end();
    return Promise.all([client.close(), ...workers.map(({ closed }) => closed)]);
  });
  if (jobs === null) throw new Error(`a worker of ${fn} has ended`);
  const effects: Effects = {};
  let shared = 0;
  for (const { seed, id, end } of [...jobs, { seed: 'process', id: 'process', end: 'runs' }]) {
    const own = lines.filter((line) => line.id === id);
    const inside = own.filter(({ effect }) => effect.startsWith('inside'));
    const outside = new Set(own.filter((line) => !inside.includes(line)).map(({ effect }) => effect));
    effects[seed] = [end, ...[...inside.map(({ effect }) => effect), ...outside].sort()];
    if (new Set(inside.map(({ worker }) => worker)).size > 1) shared++;
  }
  return { effects, shared };
}

const IS_INSTALLED = { typescript: true, python: HAS_PYTHONS, go: hasGo() };

for (const [language, ...tags] of [['typescript'], ['python'], ['go', 'long']] as const)
  describe.runIf(IS_INSTALLED[language] || REQUIRED)(`step programs in ${language}`, { tags }, () => {
    const commands: Record<string, Command> = {};
    const alone: Record<string, Effects> = {};

    beforeAll(async () => {
      for (const version of [LAST_RELEASE, PRESENT]) {
        const folder = join(cluster.directory, `${language}-${version}`);
        const sdk = version === PRESENT ? undefined : unpackSdk(version, language, folder);
        commands[version] = await COMMANDS[language](sdk, version);
        alone[version] = (await observe(`${language}-${version}`, [commands[version]])).effects;
      }
    });

    it('have the effects that they had with the last release', () => {
      const kinds = Object.values(alone[LAST_RELEASE]!).flat().join();
      for (const kind of ['succeeded', 'inside', 'outside catch', 'outside finally'])
        expect(kinds).toContain(kind);
      expect(alone[PRESENT]).toEqual(alone[LAST_RELEASE]);
    });

    it('move between workers of the last release and present ones', async () => {
      const { effects, shared } = await observe(`${language}-mixed`, Object.values(commands));
      expect(effects).toEqual(alone[PRESENT]);
      expect(shared).toBeGreaterThan(0);
    });
  });
