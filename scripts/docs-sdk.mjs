// Writes the reference of the SDK, one page for each entry point, from the declarations and doc comments of its sources.
// It omits private members, members with the tag @internal, and the tag @example: the guides have examples that tests run.
import { readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { parseSync } from 'oxc-parser';
import { root } from './load-ts.mjs';
import { writePage } from './page.mjs';

/** Each entry point with its guides. A name that several of them export is described on the first page. */
const ENTRIES = {
  client: '[Define and submit jobs](../using/jobs.md)',
  worker: '[Run workers](../using/workers.md)',
  testing: '[Test your jobs](../using/testing.md)',
  opentelemetry: '[Middleware and tracing](../using/middleware.md)',
};
const SECTIONS = ['Functions', 'Classes', 'Constants', 'Types', 'Supporting types'];

const files = new Map();

function load(path) {
  if (!files.has(path)) {
    const text = readFileSync(path, 'utf8');
    const { program, comments, errors } = parseSync(path, text);
    if (errors.length > 0) throw new Error(`${path}: ${errors[0].message}`);
    files.set(path, { path, text, body: program.body, comments });
  }
  return files.get(path);
}

/** Returns the file that a statement imports from; undefined for packages and for generated code. */
function sourceOf(file, { source }) {
  if (!source.value.startsWith('.') || source.value.includes('/proto/')) return undefined;
  return load(join(dirname(file.path), source.value.replace(/\.js$/, '.ts')));
}

/** Returns the declaration that a name has in a file, following imports and exports. */
function find(file, name) {
  for (const statement of file?.body ?? []) {
    const node = statement.declaration ?? statement;
    if ((node.declarations?.[0] ?? node).id?.name === name)
      return { name, file, node, start: statement.start };
    const specifier = statement.specifiers?.find((one) => (one.exported ?? one.local).name === name);
    if (specifier !== undefined && statement.source)
      return find(sourceOf(file, statement), (specifier.imported ?? specifier.local).name);
  }
  const stars = file?.body.filter(({ type }) => type === 'ExportAllDeclaration') ?? [];
  return stars.map((star) => find(sourceOf(file, star), name)).find(Boolean);
}

/** Returns the exported names of a file. `isValue` is false for a name that is exported only as a type. */
function exportsOf(file) {
  return file.body.flatMap((statement) => {
    if (statement.type === 'ExportAllDeclaration')
      return exportsOf(sourceOf(file, statement)).map(({ name }) => ({ name, isValue: false }));
    if (statement.type !== 'ExportNamedDeclaration') return [];
    if (statement.declaration) return statement.declaration.id ? { name: statement.declaration.id.name } : [];
    return statement.specifiers.map((one) => ({
      name: one.exported.name,
      isValue: statement.exportKind !== 'type' && one.exportKind !== 'type',
    }));
  });
}

const uncomment = ({ value }) => value.replace(/^ *\* ?/gm, '').trim();

/** Returns the doc comment that ends directly before a position, or ''. */
function commentAt(file, start) {
  const comment = file.comments.findLast(({ end, type }) => end <= start && type === 'Block');
  const isAttached = comment && /^(\s|\/\/.*)*$/.test(file.text.slice(comment.end, start));
  return isAttached ? uncomment(comment) : '';
}

function prose(comment) {
  const [text, ...tags] = comment.split(/^(?=@\w)/m);
  const parameters = tags.flatMap((tag) => {
    const [, name, meaning] = /^@(?:param|typeParam) (\w+) ([\s\S]*)/.exec(tag) ?? [];
    return name === undefined ? [] : `- \`${name}\`: ${oneLine(meaning)}`;
  });
  return paragraphs(text.trim(), parameters.join('\n'));
}

const paragraphs = (...parts) => parts.flat().filter(Boolean).join('\n\n');
const oneLine = (text) => text.replace(/\s+/g, ' ').trim();
const cell = (text) => oneLine(text).replaceAll('|', '\\|');
const block = (code) => `\`\`\`ts\n${code}\n\`\`\``;
const withoutComments = (code) => code.replace(/\/\*[\s\S]*?\*\/|\/\/ .*/g, '');

/** Returns the source of a declaration up to its body. */
function head(file, node) {
  const body = (node.value ?? node).body;
  return file.text
    .slice(node.start, body?.start ?? node.end)
    .replace(/^((override|async) )*\*?/, '')
    .replace(/^ *\/\/ biome-ignore.*\n/gm, '')
    .replace(/[;\s]+$/, '');
}

/** Returns the public members of a class or interface. Of an overloaded method, only the first signature is public. */
function membersOf({ file, node, isValue }) {
  const members = node.body.body.map((member) => {
    const key = member.key && file.text.slice(member.key.start, member.key.end);
    return { member, name: member.computed ? `[${key}]` : key, comment: commentAt(file, member.start) };
  });
  return members.filter(
    ({ member, name, comment }, index) =>
      name !== undefined &&
      members.findIndex((other) => other.name === name) === index &&
      !/^(#|'~)/.test(name) &&
      !['private', 'protected'].includes(member.accessibility) &&
      !comment.includes('@internal') &&
      (name !== 'constructor' || isValue) &&
      (member.type !== 'PropertyDefinition' || member.typeAnnotation),
  );
}

/** Returns the Markdown of a declaration, and the code in it. */
function describe(item) {
  const { file, node, name } = item;
  const code = [head(file, node)];
  const parts = [block(code[0]), prose(commentAt(file, item.start))];
  const rows = [];
  const methods = [];
  for (const { member, name: field, comment } of node.body?.type.endsWith('Body') ? membersOf(item) : []) {
    const type = member.kind === 'get' ? member.value.returnType : member.typeAnnotation;
    if (type) {
      code.push(withoutComments(file.text.slice(type.start + 1, type.end)));
      rows.push(
        `| \`${field}${member.optional ? '?' : ''}\` | \`${cell(code.at(-1))}\` | ${cell(prose(comment))} |`,
      );
    } else {
      code.push(head(file, member).replaceAll('\n  ', '\n'));
      const title = field === 'constructor' ? `new ${name}` : `${name}.${field}`.replace('.[', '[');
      methods.push(`#### ${title}`, block(code.at(-1)), prose(comment));
    }
  }
  if (rows.length > 0) parts.push(['| field | type | meaning |', '|---|---|---|', ...rows].join('\n'));
  return { parts, methods, code: withoutComments(code.join('\n')) };
}

const SECTION_OF = { Function: 'Functions', Class: 'Classes', Variable: 'Constants' };

/** All described declarations, by their syntax nodes. */
const items = new Map();
const indexOf = (entry) => load(join(root, 'src/sdk', entry, 'index.ts'));
const exported = Object.keys(ENTRIES).flatMap((entry) =>
  exportsOf(indexOf(entry)).map(({ name, isValue }) => {
    const found = find(indexOf(entry), name);
    if (found === undefined) throw new Error(`gearmesh/${entry}: the declaration of ${name} was not found`);
    const kind = found.node.type;
    const section = SECTION_OF[/Function|Class|Variable/.exec(kind)?.[0]] ?? 'Types';
    if (!items.has(found.node)) items.set(found.node, { ...found, entry, section, isValue });
    return { entry, item: items.get(found.node) };
  }),
);
// The loop also visits the supporting types that it adds.
for (const item of items.values()) {
  Object.assign(item, describe(item));
  const names = new Set(item.code.replace(/'[^']*'/g, '').match(/\b[A-Z]\w+/g));
  const used = [...names].flatMap((name) => (name === item.name ? [] : (find(item.file, name) ?? [])));
  for (const found of used)
    if (!items.has(found.node))
      items.set(found.node, { ...found, entry: item.entry, section: 'Supporting types' });
  item.uses = used.map(({ node }) => items.get(node));
}

for (const [entry, guide] of Object.entries(ENTRIES)) {
  const links = (list) =>
    list
      .map((to) => `[${to.name}](${to.entry === entry ? '' : `sdk-${to.entry}.md`}#${to.name.toLowerCase()})`)
      .join(', ');
  const own = [...items.values()].filter((item) => item.entry === entry);
  own.sort((a, b) => a.name.localeCompare(b.name, 'en'));
  const sections = SECTIONS.map((title) => [title, own.filter(({ section }) => section === title)]).filter(
    ([, list]) => list.length > 0,
  );
  const shared = exported.flatMap((one) => (one.entry === entry && one.item.entry !== entry ? one.item : []));
  const page = paragraphs(
    `# gearmesh/${entry}`,
    `<!-- Generated from src/sdk/${entry} by scripts/docs-sdk.mjs. Edit the doc comments instead. -->`,
    prose(uncomment(indexOf(entry).comments[0])),
    `${guide} has examples.`,
    sections.map(([title, list]) => `- **${title}**: ${links(list)}`).join('\n'),
    shared.length > 0 && `Also exported: ${links(shared)}.`,
    sections.flatMap(([title, list]) => [
      `## ${title}`,
      title === 'Supporting types' && 'These types appear in the declarations above, but cannot be imported.',
      ...list.flatMap(({ name, parts, methods, uses }) => [
        `### ${name}`,
        ...parts,
        uses.length > 0 && `See ${links(uses)}.`,
        ...methods,
      ]),
    ]),
  );
  writePage(`docs/reference/sdk-${entry}.md`, `${page}\n`);
}
