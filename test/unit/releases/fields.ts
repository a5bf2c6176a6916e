/**
 * Maps the path of each JSON field to its type, e.g. `nodes[].id` to `string`. Several types are separated by `|`. The type
 * `absent` means that some objects do not have the field.
 */
export type Fields = Readonly<Record<string, string>>;

/** Returns the fields of several samples of the same output. */
export function fieldsOf(samples: readonly unknown[]): Fields {
  const fields: Record<string, string> = {};
  const visit = (path: string, values: readonly unknown[], isOptional: boolean): void => {
    const types = new Set(values.map(typeOf));
    if (isOptional) types.add('absent');
    if (path !== '') fields[path] = [...types].sort().join('|');
    const items = values.filter((value) => Array.isArray(value)).flat();
    if (items.length > 0) visit(`${path}[]`, items, false);
    const objects = values.filter((value) => typeOf(value) === 'object') as Record<string, unknown>[];
    for (const name of new Set(objects.flatMap(Object.keys))) {
      const having = objects.filter((object) => name in object);
      const below = path === '' ? name : `${path}.${name}`;
      visit(
        below,
        having.map((object) => object[name]),
        having.length < objects.length,
      );
    }
  };
  visit('', samples, false);
  return fields;
}

function typeOf(value: unknown): string {
  if (value === null) return 'null';
  return Array.isArray(value) ? 'array' : typeof value;
}
