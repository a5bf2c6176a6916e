/** Formats of objects. The order of the declared fields is their order in the bytes. */

import type { ByteReader, ByteWriter } from '../../../shared/base/bytes.js';
import { invariant } from '../../../shared/base/invariant.js';
import { type AnyFormat, constant, type Format, type ReadOf, type WrittenOf } from './format.js';

/** The format of some fields of an object. `record` joins several of them. */
export class Fields<Read, Written = Read> implements Format<Read, Written> {
  constructor(
    readonly write: (out: ByteWriter, value: Written) => void,
    private readonly assign: (reader: ByteReader, into: Values) => void,
  ) {}

  readonly read = (reader: ByteReader): Read => this.readInto(reader, {} as Read & Written);

  /** Sets the fields of an existing object, which thereby keeps its class and its compact layout in memory. */
  readInto<T extends Written>(reader: ByteReader, into: T): T {
    this.assign(reader, into as Values);
    return into;
  }
}

type Formats = Readonly<Record<string, AnyFormat>>;
type Part = Formats | Pick<Fields<unknown, never>, 'read' | 'write'>;
type Values = Record<string, unknown>;

/** A field may be left out if its format accepts undefined. */
type WrittenFields<F> = { readonly [K in keyof F]?: WrittenOf<F[K]> } & {
  readonly [K in keyof F as undefined extends WrittenOf<F[K]> ? never : K]: WrittenOf<F[K]>;
};
type ReadPart<P> = P extends AnyFormat ? ReadOf<P> : { -readonly [K in keyof P]: ReadOf<P[K]> };
type WrittenPart<P> = P extends AnyFormat ? WrittenOf<P> : WrittenFields<P>;
type ReadParts<P> = P extends [infer First, ...infer Rest] ? ReadPart<First> & ReadParts<Rest> : unknown;
type WrittenParts<P> = P extends [infer First, ...infer Rest]
  ? WrittenPart<First> & WrittenParts<Rest>
  : unknown;

/** An object. Each part has formats by the names of their fields, or is a `Fields`. */
export function record<Parts extends Part[]>(...parts: Parts): Fields<ReadParts<Parts>, WrittenParts<Parts>> {
  const steps = parts.flatMap((part): Step[] =>
    part instanceof Fields ? [{ format: part, field: null }] : stepsOf(part as Formats),
  );
  return new Fields(
    compiled(steps, 'out, value', (format, field) => `${format}.write(out, ${field ?? 'value'});`),
    compiled(steps, 'reader, value', (format, field) =>
      field === null ? `${format}.readInto(reader, value);` : `${field} = ${format}.read(reader);`,
    ),
  );
}

interface Step {
  readonly format: AnyFormat;
  /** The field as an expression; null if the format has several fields of the object. */
  readonly field: string | null;
}

function stepsOf(formats: Formats): Step[] {
  return Object.entries(formats).map(([name, format]) => ({
    format,
    field: `value[${JSON.stringify(name)}]`,
  }));
}

/**
 * Returns a function with one statement for each step. A loop over the steps takes twice as long, because V8 cannot optimise an
 * access to a field whose name varies. The code contains only names from declarations, never stored data.
 */
function compiled<F>(
  steps: readonly Step[],
  parameters: string,
  statement: (format: string, field: string | null, position: number) => string,
  opening = '',
): F {
  const body = steps.map(({ field }, i) => statement(`format${i}`, field, i)).join('\n');
  const create = new Function(
    ...steps.map((_, i) => `format${i}`),
    `'use strict'; return (${parameters}) => {${opening}\n${body}\n};`,
  );
  return create(...steps.map(({ format }) => format));
}

/** A field whose format depends on the fields before it. */
export function dependent<Name extends string, Earlier, R, W>(
  name: Name,
  formatOf: (earlier: Earlier) => Format<R, W>,
): Fields<Record<Name, R>, Readonly<Record<Name, W>>> {
  return new Fields(
    (out, value) => formatOf(value as Earlier).write(out, value[name]),
    (reader, into) => {
      into[name] = formatOf(into as Earlier).read(reader);
    },
  );
}

/** A field that is stored only if the earlier field `flag` is true. Otherwise it is null. */
export function storedIf<Flag extends string, Name extends string, R, W>(
  flag: Flag,
  name: Name,
  format: Format<R, W>,
): Fields<Record<Name, R | null>, Readonly<Record<Name, W | null>>> {
  const present = format as Format<R | null, W | null>;
  return dependent(name, (earlier: Record<Flag, boolean>) => (earlier[flag] ? present : constant(null)));
}

/** Fields that are stored only if the earlier field `flag` is true. Otherwise they are absent. */
export function fieldsIf<R, W>(flag: string, fields: Fields<R, W>): Fields<Partial<R>, W> {
  return new Fields(
    (out, value) => {
      if ((value as Values)[flag]) fields.write(out, value);
    },
    (reader, into) => {
      if (into[flag]) fields.readInto(reader, into as W);
    },
  );
}

/** A field of `flags` that is stored only if it differs from `usual`. */
export function unless<const Usual, R, W>(usual: Usual, format: Format<R, W>): Flagged<R | Usual, W | Usual> {
  return { ...(format as Format<R | Usual, W | Usual>), usual };
}

interface Flagged<Read, Written> extends Format<Read, Written> {
  readonly usual: unknown;
}

/** A field of `flags` that consists only of its bit. */
export const bit: Flagged<boolean, boolean> = unless(false, constant(true));

/** A u8 with one bit for each field, from the lowest bit on, then the values of the fields whose bits are set. */
export function flags<F extends Record<string, Flagged<unknown, never>>>(
  formats: F,
): Fields<ReadPart<F>, WrittenPart<F>> {
  const steps = stepsOf(formats);
  invariant(steps.length <= 8, 'the flags fit one byte', { flags: steps.length });
  const bits = steps.map(({ field }, i) => `(${field} === format${i}.usual ? 0 : ${1 << i})`).join(' | ');
  return new Fields(
    compiled(
      steps,
      'out, value',
      (format, field, i) => `if (set & ${1 << i}) ${format}.write(out, ${field});`,
      `const set = ${bits}; out.u8(set);`,
    ),
    compiled(
      steps,
      'reader, value',
      (format, field, i) => `${field} = set & ${1 << i} ? ${format}.read(reader) : ${format}.usual;`,
      'const set = reader.u8();',
    ),
  );
}
