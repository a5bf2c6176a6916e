import { spawnSync } from 'node:child_process';
import {
  chmodSync,
  chownSync,
  cpSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join, posix, win32 } from 'node:path';
import { Ajv } from 'ajv';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { ROOT } from '../../support/root.js';
import { script } from './scripts.js';

const { billOfMaterials, unwanted, packageFolders, reachable } = await script<{
  billOfMaterials(root: string, folders: readonly string[]): string;
  unwanted(inputs: readonly string[]): string[];
  packageFolders(inputs: readonly string[]): string[];
  reachable(entries: readonly string[]): { readonly files: string[]; readonly packages: string[] };
}>('bundle-contents.mjs');

describe('the contents of a bundle', () => {
  it('are rejected if they include parts of the Raft package outside its folder "ported", or its dependencies', () => {
    const raft = 'node_modules/@coaty/consensus.raft';
    const fine = [
      'src/tools/cli/main.ts',
      `${raft}/ported/raft.js`,
      'replaced:0',
      'node_modules/ws/index.js',
    ];
    const rejected = [
      `${raft}/index.js`,
      `${raft}/non-ported/raft-controller.js`,
      `${raft}/@nodeguy/channel/lib/index.js`,
      'node_modules/rxjs/index.js',
      'node_modules/x/node_modules/sqlite3/lib/sqlite3.js',
      'node_modules/@coaty/core/db/index.js',
      'vendor/stubs/rxjs/index.js',
    ];
    expect(unwanted([...fine, ...rejected])).toEqual(rejected);
  });

  it('are attributed to their packages', () => {
    const inputs = [
      'src/a.ts',
      'node_modules/ws/a.js',
      'node_modules/ws/b.js',
      'node_modules/a/node_modules/@b/c/d.js',
    ];
    expect(packageFolders(inputs)).toEqual(['node_modules/a/node_modules/@b/c', 'node_modules/ws']);
  });

  it('give the same bill of materials in any order, and with a repeated package', () => {
    const [ws, jose] = ['node_modules/ws', 'node_modules/jose'];
    expect(billOfMaterials(ROOT, [ws, jose, ws])).toBe(billOfMaterials(ROOT, [jose, ws]));
  });
});

describe.each([posix, win32])('the plugins of the bundle, with the separator $sep', async (path) => {
  type Hook = (options: { filter: RegExp }, handle: (file: { importer: string }) => unknown) => void;
  type Plugin = { setup(bundler: { onResolve: Hook; onLoad: Hook }): void };
  const { replace, channelz } = await script<{ replace: Plugin; channelz(protos: string): Plugin }>(
    'bundle-server.mjs',
  );
  const inPackage = (file: string): string => path.resolve('/checkout/node_modules', file);

  it.each([
    ['../non-ported/raft-controller', '@coaty/consensus.raft/ported/raft.js'],
    ['msgpackr-extract', 'msgpackr/node-index.js'],
  ])('replace %s', (request, importer) => {
    const results: unknown[] = [];
    const onResolve: Hook = ({ filter }, handle) =>
      filter.test(request) && results.push(handle({ importer: inPackage(importer) }));
    replace.setup({ onResolve, onLoad: () => {} });
    expect(results).toMatchObject([{ namespace: 'replaced' }]);
  });

  it('find the module of channelz', () => {
    const filters: RegExp[] = [];
    channelz('proto').setup({ onResolve: () => {}, onLoad: ({ filter }) => filters.push(filter) });
    expect(inPackage('@grpc/grpc-js/build/src/channelz.js')).toMatch(filters[0]!);
  });
});

describe('the files of an SDK entry', () => {
  const folder = mkdtempSync(join(tmpdir(), 'gearmesh-reachable-'));
  afterAll(() => rmSync(folder, { recursive: true, force: true }));

  it.each(['.js', '.d.ts'])('are the %s files that it imports directly or indirectly', (extension) => {
    const write = (name: string, text: string) => writeFileSync(join(folder, name + extension), text);
    write('entry', "import 'node:fs';\nexport * from './a.js';\nexport { c } from '@a/b/c';");
    write('a', "import type { B } from 'd';\n/* import './b.js' */\ntype E = import('./entry.js').E;");
    write('b', '');
    expect(reachable([join(folder, `entry${extension}`)])).toEqual({
      files: ['a', 'entry'].map((name) => join(folder, name + extension)),
      packages: ['@a/b', 'd'],
    });
  });

  it('must all exist', () => {
    writeFileSync(join(folder, 'lost.js'), "import './gone.js';");
    expect(() => reachable([join(folder, 'lost.js')])).toThrow('gone.js');
  });
});

describe('the bundle', () => {
  // The folder is outside the checkout, so that the bundle cannot load packages from node_modules.
  const out = mkdtempSync(join(tmpdir(), 'gearmesh-bundle-'));
  afterAll(() => rmSync(out, { recursive: true, force: true }));
  const node = (...args: string[]) => spawnSync(process.execPath, args, { encoding: 'utf8', cwd: out });

  beforeAll(() => {
    const made = node(join(ROOT, 'scripts/bundle.mjs'), '--out', out);
    expect(made.stderr).toBe('');
    expect(made.status).toBe(0);
  });

  it('runs and has the right version', () => {
    const { version } = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8')) as { version: string };
    expect(node(join(out, 'gearmesh.mjs'), '--help').stdout).toContain('Usage: gearmesh');
    expect(node(join(out, 'gearmesh.mjs'), 'version').stdout).toContain(version);
    const check = node(join(out, 'gearmesh.mjs'), 'server', '--check');
    expect(check.stdout).toContain('settings are valid');
  });

  it('warns on a version of Node.js that is not supported', () => {
    const pretend = "data:text/javascript,Object.defineProperty(process.versions,'node',{value:'23.1.0'})";
    const { stderr, status } = node('--import', pretend, join(out, 'gearmesh.mjs'), 'version');
    expect(stderr).toMatch(/^warning: Node.js 23.1.0 is not supported: use Node.js 20 /);
    expect(status).toBe(0);
  });

  it('names WSL instead of starting a node on Windows, and still checks settings there', () => {
    const windows = `Object.defineProperty(process,'platform',{value:'win32'});process.env.TEMP=${JSON.stringify(tmpdir())}`;
    const pretend = `data:text/javascript,${encodeURIComponent(windows)}`;
    const onWindows = (...args: string[]) => node('--import', pretend, join(out, 'gearmesh.mjs'), ...args);
    for (const command of [['server'], ['dev', '--restart'], ['demo']])
      expect(onWindows(...command)).toMatchObject({
        status: 1,
        stderr: expect.stringMatching(/on Windows\n.*WSL/),
      });
    expect(onWindows('server', '--check').status).toBe(0);
  });

  it('creates certificates, and loads the packages for that only then', () => {
    const folder = mkdtempSync(join(tmpdir(), 'gearmesh-bundle-certs-'));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    const probe = "data:text/javascript,process.on('exit',()=>console.log(typeof Reflect.getMetadata))";
    const certs = (...args: string[]): string =>
      node('--import', probe, join(out, 'gearmesh.mjs'), 'certs', ...args).stdout;
    expect(certs('create', folder, '--client', 'billing')).toMatch(/billing\.crt.*\nfunction\n$/s);
    expect(certs('show', join(folder, 'billing.crt'))).toMatch(/cert:billing.*\nundefined\n$/s);
  });

  it('contains the licences of its packages, including the Raft port', () => {
    const text = readFileSync(join(out, 'THIRD-PARTY-LICENSES'), 'utf8');
    for (const name of [
      '@coaty/consensus.raft',
      '@grpc/grpc-js',
      '@peculiar/x509',
      'commander',
      'preact',
      'uplot',
      'ws',
      'yaml',
    ]) {
      expect(text).toContain(`\n${name} `);
    }
    expect(text).toContain('The etcd Authors');
    expect(text).not.toMatch(/\n(rxjs|sqlite3|@coaty\/core) /);
  });

  it('lists its packages and the one for checksums in a valid CycloneDX file', () => {
    const json = (...path: string[]) => JSON.parse(readFileSync(join(...path), 'utf8'));
    const require = createRequire(import.meta.url);
    const library = require.resolve('@cyclonedx/cyclonedx-library');
    const schema = (name: string) => json(library, `../../res/schema/${name}.SNAPSHOT.schema.json`);
    const ajv = new Ajv({ strict: false, validateFormats: false, code: { optimize: false } });
    for (const name of ['spdx', 'jsf-0.82'])
      ajv.addSchema(schema(name), `http://cyclonedx.org/schema/${name}.SNAPSHOT.schema.json`);
    const bom = json(out, 'sbom.cdx.json');
    ajv.validate(schema('bom-1.6'), bom);
    expect(ajv.errors).toBeNull();
    expect([bom.serialNumber, bom.metadata.timestamp]).toEqual([undefined, undefined]);
    const licences = readFileSync(join(out, 'THIRD-PARTY-LICENSES'), 'utf8');
    const packages = new Set(licences.match(/^\S+ \d+\.\d+\.\S+(?= \()/gm));
    packages.add(`@node-rs/crc32 ${json(out, 'node_modules/@node-rs/crc32/package.json').version}`);
    const urls = [...packages].map((one) => `pkg:npm/${one.replace('@', '%40').replace(' ', '@')}`);
    expect(bom.components.map(({ purl }: { purl: string }) => purl)).toEqual(urls.sort());
  });

  it('runs from cached bytecode, unless the program has changed', () => {
    const copy = mkdtempSync(join(tmpdir(), 'gearmesh-cached-'));
    onTestFinished(() => rmSync(copy, { recursive: true }));
    cpSync(out, copy, { recursive: true });
    const bundler = JSON.stringify(join(ROOT, 'scripts/bundle-server.mjs'));
    expect(node('-e', `import(${bundler}).then((m) => m.cacheProgram(process.argv[1]))`, copy).stderr).toBe(
      '',
    );
    const file = join(copy, 'program.mjs');
    const helpWith = (source: string): string => {
      writeFileSync(file, source);
      return node(join(copy, 'gearmesh.mjs'), 'server', '--help').stdout;
    };
    // The length stays the same, so only the digest in the last line shows the change.
    const changed = readFileSync(file, 'utf8').replace(
      'Time within which a repeated',
      'TIME within which a repeated',
    );
    expect(helpWith(changed)).not.toContain('TIME within');
    expect(helpWith(`${changed.slice(0, -1)}x`)).toContain('TIME within');
  });

  describe('with the cache of a user', () => {
    const MARK = 'Submit a job and wait for its result';
    /** Caches a copy of the command, and then changes its help but not its digest. So the old help shows the use of the cache. */
    function cached() {
      const home = mkdtempSync(join(tmpdir(), 'gearmesh-home-'));
      onTestFinished(() => rmSync(home, { recursive: true }));
      for (const name of ['gearmesh.mjs', 'program.mjs']) cpSync(join(out, name), join(home, name));
      const run = (args: string[], env: NodeJS.ProcessEnv = {}): string => {
        const options = { encoding: 'utf8', env: { HOME: home, ...env } } as const;
        const done = spawnSync(process.execPath, [join(home, 'gearmesh.mjs'), ...args], options);
        expect([done.status, done.stderr]).toEqual([0, '']);
        return done.stdout;
      };
      run(['--help']);
      const program = join(home, 'program.mjs');
      writeFileSync(program, readFileSync(program, 'utf8').replaceAll(MARK, MARK.toUpperCase()));
      const folder = join(home, '.cache/gearmesh');
      const usesCache = (env?: NodeJS.ProcessEnv): boolean => run(['--help'], env).includes(MARK);
      return { home, folder, program, file: join(folder, readdirSync(folder)[0]!), run, usesCache };
    }

    it('runs from it, unless it is turned off or others can write to its path', () => {
      const { home, folder, file, usesCache } = cached();
      expect([folder, file].map((path) => statSync(path).mode & 0o777)).toEqual([0o700, 0o600]);
      expect(usesCache({ NODE_DISABLE_COMPILE_CACHE: '1' })).toBe(false);
      for (const path of [home, folder]) {
        chmodSync(path, 0o770);
        expect(usesCache(), path).toBe(false);
        chmodSync(path, 0o700);
      }
      expect(usesCache()).toBe(true);
      chmodSync(file, 0o666);
      expect(usesCache()).toBe(false);
    });

    it.skipIf(process.getuid?.() !== 0)('neither reads nor creates it in the home of another user', () => {
      const { home, usesCache } = cached();
      chownSync(home, 65_534, 65_534);
      expect(usesCache()).toBe(false);
      rmSync(join(home, '.cache'), { recursive: true });
      usesCache();
      expect(readdirSync(home)).not.toContain('.cache');
    });

    it('replaces a damaged file, and removes the oldest files', () => {
      const { folder, file, usesCache } = cached();
      const damaged = readFileSync(file).fill(0, 100_000, 200_000);
      writeFileSync(file, damaged);
      for (let i = 0; i < 10; i++) writeFileSync(join(folder, `${i}.bytecode`), '');
      expect(usesCache()).toBe(false);
      expect(readFileSync(file).equals(damaged)).toBe(false);
      expect(readdirSync(folder)).toHaveLength(8);
    });

    it('does not run the bytecode of another release', () => {
      const { program, usesCache } = cached();
      writeFileSync(program, `${readFileSync(program, 'utf8').slice(0, -1)}x`);
      expect(usesCache()).toBe(false);
    });

    it('runs without a usable home, and creates nothing for a node', () => {
      const { home, program, run, usesCache } = cached();
      rmSync(join(home, '.cache'), { recursive: true });
      for (const HOME of [undefined, program, join(home, 'missing')]) expect(usesCache({ HOME })).toBe(false);
      run(['server', '--check']);
      expect(readdirSync(home).sort()).toEqual(['gearmesh.mjs', 'program.mjs']);
    });
  });

  it('contains only the server, the dashboard, the protos, the licences and the package for checksums', () => {
    expect(readdirSync(out).sort()).toEqual([
      ...['LICENSE', 'NOTICE', 'THIRD-PARTY-LICENSES', 'dashboard', 'gearmesh.mjs', 'node_modules'],
      ...['package.json', 'program.mjs', 'proto', 'sbom.cdx.json'],
    ]);
    expect(readFileSync(join(out, 'NOTICE'), 'utf8')).toContain('etcd');
    expect(readdirSync(join(out, 'proto'))).not.toContain('gen');
  });
});
