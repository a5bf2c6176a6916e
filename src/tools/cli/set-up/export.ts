import { Document, isScalar, visit } from 'yaml';
import { pathText } from '../../../server/schedule-file/declaration.js';
import { type ClusterFlags, withClient } from '../cluster/cluster-client.js';
import { type CliContext, print, printJson, printNotice } from '../context.js';
import { counted } from '../output/plural.js';
import { bySetting, openCluster, readThings } from './cluster.js';
import { KINDS, readSetUp } from './file.js';
import { exists, labelOf, type Thing } from './kind.js';
import { countSchedules, SCHEDULE } from './kinds/schedules.js';
import { declarersOf, idOf } from './ownership.js';

type Tree = Record<string, unknown>;

/** Without a prototype, because a name can be `__proto__`. */
const newTree = (): Tree => Object.create(null);

/** Returns the content of a file that declares these things. */
function contentOf(set: string, things: readonly Thing[]): Tree {
  const content = Object.assign(newTree(), { set });
  for (const thing of things) {
    const { kind, names, values } = thing;
    const place = kind.place(names);
    let part = content as Tree;
    for (const [at, name] of place.entries()) {
      part[name] ??= kind.item && at === place.length - 1 ? [] : newTree();
      part = part[name] as Tree;
    }
    if (Array.isArray(part)) part.push(kind.item!(thing));
    // A new cluster has no queue of the handler yet.
    const handler = values['on-failure'];
    if (handler !== undefined)
      (content.namespaces as Record<string, { queues: Tree }>)[names[0]]!.queues[handler] ??= newTree();
    for (const key of kind.keys)
      if (values[key.name] !== undefined) part[key.name] = key.written(values[key.name]!);
  }
  const { namespaces = {}, ...top } = content as Tree;
  return { ...top, namespaces };
}

export async function exportCluster(context: CliContext, set: string, flags: ClusterFlags): Promise<void> {
  await withClient(context, flags, async (client) => {
    const [cluster, records] = await openCluster(client, set, context.signal);
    const declarers = declarersOf(records.filter(({ name }) => name !== set));
    const otherSets = new Set<string>();
    const things: Thing[] = [];
    let otherSchedules = await countSchedules(cluster);
    for (const kind of KINDS) {
      for (const thing of await readThings(cluster, kind)) {
        if (kind === SCHEDULE) otherSchedules--;
        const values = {};
        for (const [setting, some] of bySetting(kind, thing.values)) {
          const other = declarers.get(idOf(kind, thing.names, setting));
          if (other === undefined) Object.assign(values, some);
          else otherSets.add(other);
        }
        if (exists(values)) things.push(...writable(context, set, { ...thing, values }));
      }
    }
    if (otherSets.size > 0)
      printNotice(context, `left out: what other sets declare (${[...otherSets].sort().join(', ')})`);
    if (otherSchedules > 0)
      printNotice(context, `left out: ${counted(otherSchedules, 'schedule')} outside the set`);
    const content = contentOf(set, things);
    if (flags.json) printJson(context, content);
    else print(context, yamlOf(content));
  });
}

/** Leaves out, with a notice, what the reader would reject. Other protocols can set such values. */
function writable(context: CliContext, set: string, thing: Thing): Thing[] {
  const rejected: string[] = [];
  const depth = thing.kind.place(thing.names).length;
  readSetUp(contentOf(set, [thing]), (path) => rejected.push(pathText(path.slice(depth))));
  if (rejected.length === 0) return [thing];
  const isPartial = rejected.every((key) => key in thing.values && key !== thing.kind.essential);
  printNotice(
    context,
    `left out, because a file cannot declare it: ${labelOf(thing)}${isPartial ? `: ${rejected.join(', ')}` : ''}`,
  );
  const values = Object.fromEntries(Object.entries(thing.values).filter(([key]) => !rejected.includes(key)));
  return isPartial && exists(values) ? [{ ...thing, values }] : [];
}

/** YAML reads the escape sequences of `print` only within double quotes, and a plain `<<` as a merge. */
function yamlOf(content: Tree): string {
  const document = new Document(content, { aliasDuplicateObjects: false });
  visit(document, (_, node) => {
    if (isScalar(node) && typeof node.value === 'string' && /[^ -~\p{L}]|^<<$/u.test(node.value))
      node.type = 'QUOTE_DOUBLE';
  });
  return document.toString({ lineWidth: 0, doubleQuotedAsJSON: true }).trimEnd();
}
