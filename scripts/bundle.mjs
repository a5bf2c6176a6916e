// Creates build/bundle/ (or --out DIR) for the container image: the bundled server, protos and licences. The npm package is
// different: `npm pack` creates it from the root of the repository.
import { cpSync, existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join, relative, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { bundleServer } from './bundle-server.mjs';

const root = join(dirname(fileURLToPath(import.meta.url)), '..');
const { values } = parseArgs({ options: { out: { type: 'string', default: join(root, 'build/bundle') } } });
const out = resolve(values.out);
const { name, version, description, license, engines } = JSON.parse(
  readFileSync(join(root, 'package.json'), 'utf8'),
);

rmSync(out, { recursive: true, force: true });
mkdirSync(out, { recursive: true });
await bundleServer({ out, protos: 'proto' });
for (const text of ['LICENSE', 'NOTICE']) cpSync(join(root, text), join(out, text));
// The generated TypeScript is part of the bundle; other languages generate their own code from the protos.
cpSync(join(root, 'proto'), join(out, 'proto'), {
  recursive: true,
  filter: (path) => relative(root, path) !== join('proto', 'gen'),
});
// The optional package for checksums has a binary for this machine, which cannot be bundled.
const native = 'node_modules/@node-rs';
if (existsSync(join(root, native))) cpSync(join(root, native), join(out, native), { recursive: true });
const bin = { gearmesh: './gearmesh.mjs' };
const about = { name, version, description, license, private: true, type: 'module', bin, engines };
writeFileSync(join(out, 'package.json'), `${JSON.stringify(about, null, 2)}\n`);
process.stdout.write(`${relative(process.cwd(), out) || '.'}: gearmesh ${version}\n`);
