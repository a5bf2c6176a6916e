// Writes the objects of the chart with its default values into k8s/base, and keeps the comments and the layout of those files. Needs
// Helm. With --check, fails if the files are out of date.
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { Document, isMap, isScalar, isSeq, parseAllDocuments } from 'yaml';
import { root } from './load-ts.mjs';
import { writePage } from './page.mjs';

const COMMAND = 'npm run k8s:base';
const NOTE = `# Generated from k8s/chart by "${COMMAND}". Edit only the comments here.\n`;

/** The objects of each file, as `KIND/NAME`. */
const FILES = {
  serviceaccount: ['ServiceAccount/gearmesh'],
  role: ['Role/gearmesh', 'RoleBinding/gearmesh'],
  services: ['Service/gearmesh', 'Service/gearmesh-peers'],
  statefulset: ['StatefulSet/gearmesh'],
  poddisruptionbudget: ['PodDisruptionBudget/gearmesh'],
  networkpolicy: ['NetworkPolicy/gearmesh'],
};

/** Returns the objects of the chart by `KIND/NAME`, as the base has them. */
function render() {
  const args = [
    'template',
    'gearmesh',
    join(root, 'k8s/chart'),
    '-n',
    'default',
    '--set',
    'image.repository=gearmesh',
  ];
  const rendered = parseAllDocuments(execFileSync('helm', args, { encoding: 'utf8' })).flatMap(
    (one) => one.toJS() ?? [],
  );
  const objects = new Map(rendered.map((one) => [`${one.kind}/${one.metadata.name}`, one]));
  const { metadata, spec } = objects.get('StatefulSet/gearmesh');
  // Only an upgrade with Helm reads the checksum.
  delete metadata.annotations['checksum/pod'];
  if (Object.keys(metadata.annotations).length === 0) delete metadata.annotations;
  // The API server adds these fields.
  for (const claim of spec.volumeClaimTemplates) {
    delete claim.apiVersion;
    delete claim.kind;
    delete claim.spec.volumeMode;
  }
  const [container] = spec.template.spec.containers;
  // An overlay sets the tag, and its patch can replace only a value that exists.
  container.image = 'gearmesh';
  container.env.find(({ name }) => name === 'NODE_OPTIONS').value = '';
  return objects;
}

/** Identifies an item of a list, so that its comment follows it: by its name, or by the name of its flag. */
const identity = (item) => (typeof item === 'string' ? item.split('=')[0] : item?.name);

/** Returns a node of YAML for `value`, with the comments and styles of the matching parts of `node`. */
function merged(node, value) {
  if (isSeq(node) && Array.isArray(value)) {
    const old = [...node.items];
    node.items = value.map((item) => {
      const at = old.findIndex((one) => identity(one.toJSON()) === identity(item));
      return merged(at === -1 ? undefined : old.splice(at, 1)[0], item);
    });
  } else if (isMap(node) && value?.constructor === Object) {
    node.items = node.items.filter(({ key }) => Object.hasOwn(value, key.value));
    for (const [key, field] of Object.entries(value)) node.set(key, merged(node.get(key, true), field));
  } else if (isScalar(node) && typeof node.value === typeof value && typeof value !== 'object') {
    node.value = value;
  } else return new Document(value).contents;
  return node;
}

const objects = render();
const [rendered, listed] = [[...objects.keys()], Object.values(FILES).flat()].map((names) =>
  names.sort().join(', '),
);
if (rendered !== listed) throw new Error(`the chart has the objects ${rendered}, but FILES lists ${listed}`);

for (const [file, names] of Object.entries(FILES)) {
  const path = `k8s/base/${file}.yaml`;
  const documents = parseAllDocuments(readFileSync(join(root, path), 'utf8').replace(NOTE, ''));
  const texts = names.map((name, index) => {
    const document = documents[index] ?? new Document();
    document.contents = merged(document.contents, objects.get(name));
    return document.toString({ lineWidth: 0, directives: false });
  });
  // The library pads lists in one line as it pads maps.
  writePage(path, NOTE + texts.join('---\n').replace(/: \[ (.*?) \]/g, ': [$1]'), COMMAND);
}
