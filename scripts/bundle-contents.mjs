// Checks the contents of a bundle with esbuild's metafile, lists its packages and their licences, and finds the files that a
// module imports.
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { isBuiltin } from 'node:module';
import { join } from 'node:path';

const RAFT = 'node_modules/@coaty/consensus.raft/';
const FORBIDDEN = /(^|\/)(@coaty\/core|rxjs|sqlite3)(\/|$)|(^|\/)vendor\//;
/** Matches a path up to the folder of the innermost package, so that nested copies are found too. */
const PACKAGE = /.*node_modules\/((?:@[^/]+\/)?[^/]+)/;

/** Returns the inputs (paths in the repository) that must not be published. Of the Raft package, only `ported/` is allowed. */
export function unwanted(inputs) {
  return inputs.filter(
    (path) => FORBIDDEN.test(path) || (path.includes(RAFT) && !path.includes(`${RAFT}ported/`)),
  );
}

/** Returns the folders of the packages that contain the inputs, sorted. All paths are relative to the repository. */
export function packageFolders(inputs) {
  const folders = inputs.flatMap((path) => PACKAGE.exec(path)?.[0] ?? []);
  return [...new Set(folders)].sort();
}

/** Returns the section of a README with the licence, if it has one. Some packages have no other copy. */
function licenceInReadme(path) {
  const text = existsSync(path) ? readFileSync(path, 'utf8') : '';
  return /^#+ licen[cs]e\s+([^#]+)/im.exec(text)?.slice(1) ?? [];
}

/** Returns a text with name, version and licence of every package. Throws for a package without a licence. */
export function licences(root, folders) {
  const parts = folders.map((folder) => {
    const about = JSON.parse(readFileSync(join(root, folder, 'package.json'), 'utf8'));
    if (typeof about.license !== 'string') throw new Error(`${folder}/package.json has no licence`);
    const files = readdirSync(join(root, folder))
      .filter((name) => /^(licen[cs]e|notice|copying)/i.test(name))
      .sort();
    const texts = files.map((name) => readFileSync(join(root, folder, name), 'utf8').trim());
    if (texts.length === 0) texts.push(...licenceInReadme(join(root, folder, 'README.md')));
    return [`${about.name} ${about.version} (${about.license})`, ...texts].join('\n\n');
  });
  const head = 'The program and the dashboard contain these packages.';
  return `${[head, ...parts].join(`\n\n${'-'.repeat(80)}\n\n`)}\n`;
}

/**
 * Returns a CycloneDX document with the packages, because scanners cannot find them in a bundle. It has neither a time nor a serial
 * number, so that each build writes the same bytes. The optional dependencies are listed as far as they are installed.
 */
export function billOfMaterials(root, folders) {
  const read = (folder) => JSON.parse(readFileSync(join(root, folder, 'package.json'), 'utf8'));
  const describe = ({ name, version, license }, type, scope) => {
    const purl = `pkg:npm/${name.replace('@', '%40')}@${encodeURIComponent(version)}`;
    const [, group, plain] = /^(?:(@.+)\/)?(.+)$/.exec(name);
    return {
      type,
      'bom-ref': purl,
      group,
      name: plain,
      version,
      scope,
      licenses: [{ expression: license }],
      purl,
    };
  };
  const own = read('.');
  const optional = Object.keys(own.optionalDependencies)
    .map((name) => `node_modules/${name}`)
    .filter((folder) => existsSync(join(root, folder)));
  const byUrl = new Map(
    [...optional, ...folders]
      .map((folder) => describe(read(folder), 'library', optional.includes(folder) ? 'optional' : 'required'))
      .map((one) => [one.purl, one]),
  );
  const urls = [...byUrl.keys()].sort();
  const component = describe(own, 'application');
  const document = {
    bomFormat: 'CycloneDX',
    specVersion: '1.6',
    version: 1,
    metadata: { component },
    components: urls.map((url) => byUrl.get(url)),
    dependencies: [{ ref: component.purl, dependsOn: urls }],
  };
  return `${JSON.stringify(document, null, 2)}\n`;
}

/**
 * Returns the files that `entries` load through relative imports, including the entries, and the packages that these files
 * import, sorted. The entries are either all modules (.js) or all declarations (.d.ts). Throws if an imported file is missing.
 */
export function reachable(entries) {
  const files = new Set();
  const packages = new Set();
  const visit = (file) => {
    if (files.has(file)) return;
    files.add(file);
    const code = readFileSync(file, 'utf8').replace(/\/\*[\s\S]*?\*\//g, '');
    for (const [, specifier] of code.matchAll(/\b(?:from|import)\s*\(?\s*['"]([^'"]+)['"]/g)) {
      const target = file.endsWith('.d.ts') ? specifier.replace(/\.js$/, '.d.ts') : specifier;
      if (specifier.startsWith('.')) visit(join(file, '..', target));
      else if (!isBuiltin(specifier)) packages.add(/^(?:@[^/]+\/)?[^/]+/.exec(specifier)[0]);
    }
  };
  for (const entry of entries) visit(entry);
  return { files: [...files].sort(), packages: [...packages].sort() };
}
