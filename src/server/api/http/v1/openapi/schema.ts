/** The parts from which the document builds its JSON Schemas. */

export type Schema = Readonly<Record<string, unknown>>;
type Fields = Readonly<Record<string, Schema>>;

export const text: Schema = { type: 'string' };
export const flag: Schema = { type: 'boolean' };
export const whole: Schema = { type: 'integer', format: 'int64' };
export const decimal: Schema = { type: 'number', format: 'double' };
export const time: Schema = { type: 'string', format: 'date-time' };
export const base64: Schema = { type: 'string', contentEncoding: 'base64' };

export const ref = (name: string): Schema => ({ $ref: `#/components/schemas/${name}` });
export const list = (items: Schema): Schema => ({ type: 'array', items });
export const map = (values: Schema): Schema => ({ type: 'object', additionalProperties: values });
export const choice = (...values: readonly string[]): Schema => ({ type: 'string', enum: values });

export function orNull(schema: Schema): Schema {
  return 'type' in schema && !('enum' in schema)
    ? { ...schema, type: [schema.type, 'null'] }
    : { anyOf: [schema, { type: 'null' }] };
}

/** Further fields are allowed, because later releases may add some. Generators assume the opposite unless the schema states it. */
export function object(required: Fields, optional: Fields = {}): Schema {
  const properties = { ...required, ...optional };
  return { type: 'object', properties, required: Object.keys(required), additionalProperties: true };
}

/** Returns fields of one type. Spaces separate the `names`. */
export function all(schema: Schema, names: string): Fields {
  return Object.fromEntries(names.split(' ').map((name) => [name, schema]));
}
