/** Writes the input or result of a definition as JSON, and checks it with a schema. */

import { type FieldViolation, GearmeshError } from '../errors.js';
import { LossError, stringify } from '../json.js';
import { parseExact } from '../json-integers.js';
import { bytesOf, decodeText, parseJson } from '../payload.js';

/** A schema of any library that implements Standard Schema 1 (standardschema.dev), such as zod, valibot or arktype. */
export interface Schema<Input = unknown, Output = Input> {
  readonly '~standard': {
    readonly version: 1;
    readonly validate: (value: unknown) => Validated | Promise<Validated>;
    readonly types?: { readonly input: Input; readonly output: Output } | undefined;
  };
}

interface Validated {
  readonly value?: unknown;
  readonly issues?: readonly Issue[] | undefined;
}

interface Issue {
  readonly message: string;
  readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[] | undefined;
}

/** Type of a value after `JSON.stringify` and `JSON.parse`: a `Date` becomes a string, and a small bigint a number. A map or set is rejected. */
export type Json<T> = unknown extends T
  ? T
  : // biome-ignore lint/suspicious/noConfusingVoidType: the result of a handler may be declared as void
    T extends string | number | boolean | null | undefined | void
    ? T
    : T extends bigint
      ? number | bigint
      : T extends { toJSON(): infer Written }
        ? Written
        : T extends symbol | ((...args: never[]) => unknown)
          ? undefined
          : T extends ReadonlyMap<unknown, unknown> | ReadonlySet<unknown>
            ? never
            : T extends readonly unknown[]
              ? T extends Plain
                ? T
                : { [Index in keyof T]: Json<T[Index]> }
              : T extends object
                ? { [Field in keyof T]: Json<T[Field]> }
                : never;

/** Ends the recursion of `Json` for recursive array types. */
type Plain =
  | string
  | number
  | boolean
  | null
  | readonly Plain[]
  | { readonly [key: string]: Plain | undefined };

/** A promise only if a schema is asynchronous, so that other submissions need not wait. */
export type Eventual<T> = T | Promise<T>;

export function andThen<T, R>(value: Eventual<T>, next: (value: T) => Eventual<R>): Eventual<R> {
  return value instanceof Promise ? value.then(next) : next(value);
}

/** Converts each item. Throws the first synchronous error, without leaving an unhandled rejection. */
export function mapAll<T, R>(
  items: readonly T[],
  convert: (item: T, index: number) => Eventual<R>,
): Eventual<R[]> {
  let isAsync = false;
  const all = Array.from(items, (item, index) => {
    const one = convert(item, index);
    if (one instanceof Promise) {
      isAsync = true;
      one.catch(() => {});
    }
    return one;
  });
  return isAsync ? Promise.all(all) : (all as R[]);
}

/** Runs a conversion. Puts `path` before the message of the error with which it throws or rejects. */
export function located<T>(path: string, convert: () => Eventual<T>): Eventual<T> {
  const fail = (error: unknown): never => {
    if (error instanceof Error) error.message = `${path}: ${error.message}`;
    throw error;
  };
  try {
    const value = convert();
    return value instanceof Promise ? value.catch(fail) : value;
  } catch (error) {
    return fail(error);
  }
}

type Part = 'input' | 'result';

/** Number of violations that a message lists. */
const LISTED_MAX = 5;

/** The input or result of a job does not fit its definition. */
export class MismatchError extends GearmeshError {
  constructor(fn: string, violations: readonly FieldViolation[], cause?: unknown) {
    const listed = violations
      .slice(0, LISTED_MAX)
      .map(({ field, description }) => `${field}: ${description}`);
    if (violations.length > LISTED_MAX) listed.push(`and ${violations.length - LISTED_MAX} more`);
    super('INVALID_ARGUMENT', 'INVALID_FIELD', `${fn}: ${listed.join('; ')}`, { violations, cause });
  }
}

/** Returns the JSON text of a value; undefined for `undefined`. Throws MismatchError. `isOwn`: see `stringifyExact`. */
export function writeJson(fn: string, part: Part, value: unknown, isOwn = false): string | undefined {
  if (value === undefined) return undefined;
  try {
    if (bytesOf(value) !== null)
      throw new TypeError('it is binary data; pass base64, or use a function without a definition');
    const text = stringify(part, value, isOwn);
    if (text === undefined) throw new TypeError(`it is a ${typeof value}`);
    return text;
  } catch (cause) {
    const { field, description } =
      cause instanceof LossError
        ? cause
        : { field: part, description: `cannot be written as JSON: ${(cause as Error)?.message}` };
    throw new MismatchError(fn, [{ field, description }], cause);
  }
}

/**
 * Parses JSON and returns the output of the schema. Empty content stands for `undefined`. Throws or rejects with MismatchError, or with
 * the error that the schema throws. `original` is the value from which the content was written, if it is known.
 */
export function readJson(
  fn: string,
  part: Part,
  schema: Schema | undefined,
  content: string | Uint8Array = '',
  original?: unknown,
): Eventual<unknown> {
  let text: string;
  let plain: unknown;
  let value: unknown;
  try {
    text = typeof content === 'string' ? content : decodeText(content);
    plain = text ? parseJson(text) : undefined;
    value = parseExact(text, plain);
  } catch (cause) {
    throw new MismatchError(
      fn,
      [{ field: part, description: `is not JSON: ${(cause as Error).message}` }],
      cause,
    );
  }
  if (schema === undefined) return value;
  const output = ({ value: parsed, issues }: Validated): unknown => {
    if (!issues) return parsed;
    throw new MismatchError(
      fn,
      issues.map((issue) => violationOf(part, issue, original, value)),
    );
  };
  // Digits alone do not show whether a large value is an integer or a floating-point number. The schema does.
  return andThen(validated(schema, value), (first) =>
    first.issues && value !== plain
      ? andThen(validated(schema, parseExact(text, plain, 'printed')), (second) =>
          output(second.issues ? first : second),
        )
      : output(first),
  );
}

function validated(schema: Schema, value: unknown): Eventual<Validated> {
  const result = schema['~standard'].validate(value);
  // The promise of a schema may belong to another realm, as in Jest.
  return 'then' in result ? Promise.resolve(result) : result;
}

function violationOf(
  part: Part,
  { message, path = [] }: Issue,
  original: unknown,
  read: unknown,
): FieldViolation {
  const keys = path.map((segment) => (typeof segment === 'object' ? segment.key : segment));
  const field = part + keys.map((key) => (typeof key === 'number' ? `[${key}]` : `.${String(key)}`)).join('');
  const at = (root: unknown): unknown =>
    keys.reduce((outer, key) => (outer as Record<PropertyKey, unknown> | undefined)?.[key], root);
  let hint = '';
  if (at(original) instanceof Date) hint = ' (JSON turns a Date into a string, which the schema must accept)';
  else if (typeof at(read) === 'bigint' || typeof at(original) === 'bigint')
    hint =
      ' (an integer arrives as a bigint only above 2^53: let the schema convert both kinds, as z.coerce.bigint() does)';
  // Only the message of an issue shows the expected type.
  else if (original === undefined && at(read) === null && /array/i.test(message))
    hint = ' (Go writes a nil slice as null: send an empty slice, or let the schema accept null)';
  return { field, description: message + hint };
}
