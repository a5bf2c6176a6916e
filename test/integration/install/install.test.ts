/**
 * Goal: the package can be installed and used in each way that README.md and docs/using/install.md describe, in an empty
 * folder outside the checkout, with a server, a worker and a client, from ES modules and from CommonJS.
 */

import { spawnSync } from 'node:child_process';
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, relative, sep } from 'node:path';
import { buildSync } from 'esbuild';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { freeDevPort } from '../../support/ports.js';
import { lacksProgram } from '../../support/required.js';
import { ENTRY, ROOT } from '../../support/root.js';
import { ShellLine } from '../../support/shell.js';
import { withoutCode } from '../../support/shell-examples.js';
import { byTier } from '../../support/tier.js';
import { describeSaas } from './saas.js';
import { followTutorial } from './tutorial.js';

const TSC = join(ROOT, 'node_modules/typescript/bin/tsc');
/** `npm install` must add fewer packages than this: Gearmesh, its four dependencies, and their own dependencies. */
const PACKAGES_MAX = 40;
/** Installing from git takes longer, because npm installs the build tools and compiles the whole project. */
const GIT_MS = 900_000;
/** Top-level folders that are not copied into the git repository of the test. */
const NOT_CLONED = new Set(['.git', 'node_modules', 'dist', 'build']);

/**
 * True in CI, or if an npm registry answers. The tests need one: npm's cache has the packages that `npm ci` fetched, but not the
 * lists of their available versions.
 */
const HAS_REGISTRY =
  process.env.CI === 'true' ||
  spawnSync('npm', ['view', '@grpc/grpc-js', 'version', '--fetch-retries=0', '--fetch-timeout=10000'])
    .status === 0;

const JEST_TEST = `
const { defineJob } = require('gearmesh/client');
const { startNode } = require('gearmesh/testing');
const { Worker } = require('gearmesh/worker');

test('runs jobs', async () => {
  const node = await startNode();
  const read = defineJob('read', { retry: { maxAttempts: 1 } });
  const worker = node.worker().handle(read, (job) => require('node:fs/promises').readFile(job.input.path, 'utf8'));
  expect(worker).toBeInstanceOf(Worker);
  await worker.start();
  expect(await node.client.run(read, structuredClone({ path: __filename })).result).toContain('runs jobs');
  await expect(node.client.run(read, { path: 'missing' }).result).rejects.toMatchObject({ errorCode: 'ENOENT' });
  await node.stop();
}, 120_000);
`;

let directory: string;
let tarball: string;

function run(
  program: string,
  args: readonly string[],
  cwd: string,
  environment: NodeJS.ProcessEnv = {},
): string {
  const done = spawnSync(program, args, { cwd, encoding: 'utf8', env: { ...process.env, ...environment } });
  expect(done.status, `${program} ${args.join(' ')}\n${done.stdout}${done.stderr}${done.error ?? ''}`).toBe(
    0,
  );
  return done.stdout + done.stderr;
}

/**
 * Returns a folder, which is created at its first use. If `type` is given, the folder becomes an npm project of that module type,
 * with the package installed from `from`.
 */
function project(name: string, type?: 'module' | 'commonjs', from = tarball): string {
  const folder = join(directory, name);
  if (existsSync(folder)) return folder;
  mkdirSync(folder);
  if (type === undefined) return folder;
  run('npm', ['init', '--yes'], folder);
  run('npm', ['pkg', 'set', `type=${type}`], folder);
  run('npm', ['install', '--prefer-offline', from], folder);
  return folder;
}

/** Starts a cluster of one node with `command` in this folder. Calls `use` with its endpoint. */
async function withServer(
  command: string,
  cwd: string,
  use: (endpoint: string) => void | Promise<void>,
  environment: Readonly<Record<string, string>> = {},
): Promise<void> {
  const port = await freeDevPort(1);
  const server = new ShellLine(`${command} dev --nodes 1 --base-port ${port}`, { cwd, environment });
  try {
    await server.printed(/The cluster is ready/);
    await use(`127.0.0.1:${port}`);
  } finally {
    await server.stop();
  }
}

/**
 * Compiles the user program with the module setting `usual`, in the long tier with both, and runs it against the package's own
 * server.
 */
async function works(folder: string, usual: 'node16' | 'nodenext'): Promise<void> {
  cpSync(join(ROOT, 'test/integration/install/program.ts'), join(folder, 'program.ts'));
  await withServer('npx gearmesh', folder, (endpoint) => {
    for (const module of byTier([usual], ['node16', 'nodenext'])) {
      const options = { module, target: 'es2022', strict: true, types: ['node'], outDir: module };
      const settings = { compilerOptions: options, files: ['program.ts'] };
      writeFileSync(join(folder, 'tsconfig.json'), JSON.stringify(settings));
      run(process.execPath, [TSC], folder);
      const output = run(process.execPath, [join(module, 'program.js')], folder, {
        GEARMESH_ENDPOINT: endpoint,
      });
      // `output` includes standard error, so this also checks that Node.js prints no warning.
      expect(output).toBe('!dlroW olleH string\ntrue,true,true,true\n');
    }
  });
}

/** Compiles and runs the program that uses the other entry points. Only this program gets the optional peer dependency. */
function toolsWork(folder: string): void {
  const peer = 'node_modules/@opentelemetry/api';
  cpSync(join(ROOT, peer), join(folder, peer), { recursive: true });
  cpSync(join(ROOT, 'test/integration/install/tools.ts'), join(folder, 'tools.ts'));
  const compilerOptions = { module: 'node16', target: 'es2022', strict: true, types: ['node'] };
  writeFileSync(join(folder, 'tsconfig.json'), JSON.stringify({ compilerOptions, files: ['tools.ts'] }));
  run(process.execPath, [TSC], folder);
  expect(run(process.execPath, ['tools.js'], folder, { FORCE_COLOR: undefined })).toBe('3 7 11\n');
}

/** Installs a package outside the projects, and returns its folder. */
function tool(name: string, version: string): string {
  const folder = project('tools');
  run(
    'npm',
    [
      'install',
      '--prefix',
      folder,
      '--prefer-offline',
      '--ignore-scripts',
      '--no-audit',
      `${name}@${version}`,
    ],
    folder,
  );
  return join(folder, 'node_modules', name);
}

function filesOf(folder: string): string[] {
  return readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => relative(folder, join(entry.parentPath, entry.name)))
    .sort();
}

describe.skipIf(!HAS_REGISTRY)('the package (tested only if an npm registry is reachable)', () => {
  beforeAll(() => {
    directory = realpathSync(mkdtempSync(join(tmpdir(), 'gearmesh-install-')));
    // Other tests load modules from dist/ meanwhile, so the files that they leave must not cause a build.
    const builtMs = statSync(ENTRY).mtimeMs;
    const left = join(ROOT, 'test', `${process.pid}.log`);
    writeFileSync(left, '');
    run('npm', ['pack', '--pack-destination', directory], ROOT);
    rmSync(left);
    expect(statSync(ENTRY).mtimeMs).toBe(builtMs);
    tarball = join(directory, readdirSync(directory).find((name) => name.endsWith('.tgz'))!);
  });
  afterAll(() => rmSync(directory, { recursive: true, force: true }));

  it('works in a project of ES modules, from the tarball', async () => {
    await works(project('module', 'module'), 'nodenext');
    toolsWork(project('module', 'module'));
  });

  it('works in a project in CommonJS, from the tarball', async () => {
    await works(project('commonjs', 'commonjs'), 'node16');
    toolsWork(project('commonjs', 'commonjs'));
  });

  it('works in bundles of both formats, and in Bun', { tags: 'long/runtimes' }, async () => {
    const folder = project('module', 'module');
    const source = join(folder, 'bundled.ts');
    cpSync(join(ROOT, 'test/integration/install/bundled.ts'), source);
    const commands = (['esm', 'cjs'] as const).map((format) => {
      const outfile = join(project('bundles'), format === 'esm' ? 'app.mjs' : 'app.cjs');
      const options = { bundle: true, minify: true, platform: 'node', format, outfile } as const;
      expect(buildSync({ entryPoints: [source], ...options }).warnings).toEqual([]);
      return [process.execPath, outfile];
    });
    if (process.platform === 'linux' && process.arch === 'x64')
      commands.push([join(tool('@oven/bun-linux-x64', '1.5.0'), 'bin/bun'), source]);
    await withServer('npx gearmesh', folder, (endpoint) => {
      const environment = { GEARMESH_ENDPOINT: endpoint, DO_NOT_TRACK: '1' };
      for (const [program, ...args] of commands)
        expect(run(program!, args, folder, environment)).toBe('1000000 NON_RETRYABLE\n');
    });
  });

  for (const [program, ...args] of [['deno', 'run', '--allow-all'], ['bun']] as const)
    it.skipIf(lacksProgram(program))(
      `runs plain and durable handlers in the runtime ${program}`,
      { tags: 'long/runtimes' },
      async () => {
        const folder = project('module', 'module');
        await withServer('npx gearmesh', folder, (endpoint) => {
          const environment = {
            GEARMESH_ENDPOINT: endpoint,
            DO_NOT_TRACK: '1',
            DENO_NO_UPDATE_CHECK: '1',
            DENO_DIR: project('deno'),
          };
          const outputs = ['bundled.ts', 'durable.ts'].map((file) => {
            cpSync(join(ROOT, 'test/integration/install', file), join(folder, file));
            return run(program, [...args, file], folder, environment);
          });
          expect(outputs).toEqual(['1000000 NON_RETRYABLE\n', '2 4 signal 0\n2 succeeded\n']);
        });
      },
    );

  it('works in a bundle of webpack, without warnings', { tags: 'long/sdks' }, async () => {
    const folder = project('module', 'module');
    const entry = join(folder, 'bundled.js');
    buildSync({ entryPoints: [join(ROOT, 'test/integration/install/bundled.ts')], outfile: entry });
    const output = { path: project('bundles'), filename: 'webpack.cjs' };
    const options = JSON.stringify({ mode: 'production', target: 'node', entry, output });
    const script = `require(process.argv[1])(${options}, (error, stats) => console.log(error ?? stats.toString('errors-warnings')))`;
    // The minifier of 5.114.5 produces wrong code for grpc-js.
    const report = run(process.execPath, ['-e', script, tool('webpack', '5.114.4')], folder);
    expect(report).toBe('webpack compiled successfully\n');
    await withServer('npx gearmesh', folder, (endpoint) => {
      const printed = run(process.execPath, [output.filename], output.path, { GEARMESH_ENDPOINT: endpoint });
      expect(printed).toBe('1000000 NON_RETRYABLE\n');
    });
  });

  it('works in Jest without a configuration', { tags: 'long/variants' }, () => {
    const folder = project('commonjs', 'commonjs');
    writeFileSync(join(folder, 'jobs.test.js'), JEST_TEST);
    const jest = join(tool('jest', '30.5.2'), 'bin/jest.js');
    expect(run(process.execPath, [jest, '--forceExit'], folder)).toContain('1 passed');
  });

  it('works as the tutorial shows', () =>
    followTutorial(readFileSync(join(ROOT, 'docs/using/tutorial.md'), 'utf8'), project('tutorial'), tarball));

  it('runs with npx in an empty folder', { tags: 'long/variants' }, async () => {
    const folder = project('empty');
    // npx installs into npm's cache folder. The test gives it a new one that shares only the downloads with the real cache.
    const cache = join(directory, 'cache');
    mkdirSync(cache);
    symlinkSync(
      join(run('npm', ['config', 'get', 'cache'], folder).trim(), '_cacache'),
      join(cache, '_cacache'),
    );
    const environment = { npm_config_cache: cache };
    const npx = `npx --yes --package ${tarball} gearmesh`;
    const start = async (endpoint: string): Promise<void> => {
      const at = { cwd: folder, environment: { ...environment, GEARMESH_ENDPOINT: endpoint } };
      const worker = new ShellLine(`${npx} work reverse -- rev`, at);
      try {
        const job = await new ShellLine(`${npx} submit reverse 'Hello World!' --wait`, at).ended;
        expect(job.stdout, job.stderr).toBe('!dlroW olleH');
      } finally {
        await worker.stop();
      }
    };
    await withServer(npx, folder, start, environment);
    expect(readdirSync(folder)).toEqual([]);
  });

  it('contains what a user needs, and installs few other packages', () => {
    const modules = join(project('commonjs', 'commonjs'), 'node_modules');
    const installed = JSON.parse(readFileSync(join(modules, '.package-lock.json'), 'utf8')) as {
      readonly packages: Readonly<Record<string, unknown>>;
    };
    expect(Object.keys(installed.packages).length).toBeLessThan(PACKAGES_MAX);
    expect(Object.keys(installed.packages).filter((name) => name.includes('opentelemetry'))).toEqual([]);
    const files = filesOf(join(modules, 'gearmesh'));
    const tops = new Set(
      files.map((file) =>
        file
          .split(sep)
          .slice(0, file.startsWith('dist') ? 2 : 1)
          .join('/'),
      ),
    );
    expect([...tops]).toEqual([
      ...['CHANGELOG.md', 'CONTRIBUTING.md', 'LICENSE', 'NOTICE', 'README.md', 'SECURITY.md'],
      'deploy',
      'dist/THIRD-PARTY-LICENSES',
      ...[
        'dist/bundlers',
        'dist/commonjs',
        'dist/dashboard',
        'dist/esm',
        'dist/gearmesh.mjs',
        'dist/program.mjs',
        'dist/proto',
        'dist/sbom.cdx.json',
        'dist/src',
        'docs',
        'examples',
        'package.json',
      ],
      'proto',
    ]);
    expect(new Set(files.filter((file) => /^dist.src/.test(file)).map((file) => file.split(sep)[2]))).toEqual(
      new Set(['sdk', 'shared']),
    );
    expect(deadLinks(join(modules, 'gearmesh'), files)).toEqual([]);
  });

  describeSaas(() => ({ folder: project('saas'), tarball }));

  it('has the same files if installed from a git URL', { tags: 'long/sdks', timeout: GIT_MS }, async () => {
    const clone = join(directory, 'repository');
    cpSync(ROOT, clone, {
      recursive: true,
      filter: (source) => !NOT_CLONED.has(relative(ROOT, source).split(sep)[0]!),
    });
    run('git', ['init', '--quiet'], clone);
    run('git', ['add', '--all'], clone);
    const author = ['-c', 'user.name=test', '-c', 'user.email=test@example.org'];
    run('git', [...author, 'commit', '--quiet', '--message', 'All'], clone);
    // For a URL of GitHub, npm gets only the files of an archive.
    run(
      'bash',
      [
        '-ec',
        'git archive -o ../archive.tar HEAD; git rm -qr .; git clean -qfdx; tar -xf ../archive.tar; git add --all',
      ],
      clone,
    );
    expect(filesOf(clone).filter((file) => file.startsWith('test/'))).toEqual([]);
    run('git', [...author, 'commit', '--quiet', '--message', 'Archive'], clone);
    const folder = project('git', 'commonjs', `git+file://${clone}`);
    const packed = run('tar', ['-tzf', tarball], directory).trim().split('\n');
    const files = filesOf(join(folder, 'node_modules/gearmesh'));
    expect(files).toEqual(packed.map((path) => path.replace('package/', '')).sort());
    await works(folder, 'node16');
  });
});

/** Returns the links of the Markdown files whose target is missing, as `file: link`. */
function deadLinks(folder: string, files: readonly string[]): string[] {
  return files
    .filter((file) => file.endsWith('.md'))
    .flatMap((file) => {
      const links = [
        ...withoutCode(readFileSync(join(folder, file), 'utf8')).matchAll(/\]\(([^)#\s]+)[^)]*\)/g),
      ];
      const targets = links.map((link) => link[1]!).filter((target) => !/^https?:/.test(target));
      const dead = targets.filter((target) => !existsSync(join(folder, dirname(file), target)));
      return dead.map((target) => `${file}: ${target}`);
    });
}
