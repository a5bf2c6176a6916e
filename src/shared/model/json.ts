/** Writes JSON, and rejects the data that `JSON.stringify` would lose without an error. */
import { isAnyArrayBuffer, isDate, isMap, isNativeError, isSet } from 'node:util/types';
import { needsExactForm, stringifyExact } from './json-integers.js';

/** A part of a value cannot travel as JSON. */
export class LossError extends TypeError {
  /** `field` is the path of the part, such as `input.files[0]`. */
  constructor(
    readonly field: string,
    readonly description: string,
  ) {
    super(`${field}: ${description}`);
  }
}

/** Returns the problem of a value, or undefined. It is not called for strings. */
type Check = (value: unknown) => string | undefined;

/** Depth from which a search looks for cycles. Most values are flatter, and need no record of their objects. */
const CYCLE_DEPTH = 64;

/** Returns the first part with a problem. An object with `toJSON` is not entered, because it decides what it writes. */
function search(
  value: unknown,
  check: Check,
  depth: number,
  deep?: Set<unknown>,
): { path: string; problem: string } | undefined {
  if (typeof value === 'string' || value === null) return undefined;
  const problem = check(value);
  if (problem !== undefined) return { path: '', problem };
  if (typeof value !== 'object' || hasToJson(value)) return undefined;
  const above = depth === CYCLE_DEPTH ? new Set() : deep;
  if (above?.has(value)) return { path: '', problem: '' };
  above?.add(value);
  if (Array.isArray(value)) {
    for (let i = 0; i < value.length; i++) {
      const found = search(value[i], check, depth + 1, above);
      if (found !== undefined) return { ...found, path: `[${i}]${found.path}` };
    }
  } else {
    for (const key of Object.keys(value)) {
      const found = search((value as Record<string, unknown>)[key], check, depth + 1, above);
      if (found !== undefined) return { ...found, path: `.${key}${found.path}` };
    }
  }
  above?.delete(value);
  return undefined;
}

function hasToJson(value: unknown): boolean {
  return typeof (value as { toJSON?: unknown }).toJSON === 'function';
}

const unwritable = (what: string, advice: string): string =>
  `cannot be written as JSON: it is ${what}; ${advice}`;

function writeProblem(value: unknown): string | undefined {
  if (typeof value === 'number')
    return Number.isFinite(value) ? undefined : unwritable(String(value), 'pass null or a string');
  if (typeof value === 'symbol') return unwritable('a symbol', 'pass a string');
  if (typeof value !== 'object' || Array.isArray(value)) return undefined;
  const prototype = Object.getPrototypeOf(value);
  return prototype === Object.prototype || prototype === null
    ? undefined
    : instanceProblem(value!, prototype);
}

function instanceProblem(value: object, prototype: object): string | undefined {
  if (isDate(value) && Number.isNaN(value.getTime()))
    return unwritable('an invalid Date', 'pass a valid one or null');
  if (hasToJson(value)) return undefined;
  if (isMap(value)) return unwritable('a Map', 'pass Object.fromEntries(map) or [...map]');
  if (isSet(value)) return unwritable('a Set', 'pass [...set]');
  if (isNativeError(value)) return unwritable('an Error', 'throw it, or pass its message');
  if (typeof (value as { then?: unknown }).then === 'function')
    return unwritable('a promise', 'await it first');
  if (
    ArrayBuffer.isView(value) ||
    isAnyArrayBuffer(value) ||
    value instanceof Blob ||
    Symbol.asyncIterator in value
  )
    return unwritable(
      'binary data or a stream',
      'pass base64, or send bytes as the whole payload of a function without a definition',
    );
  const tag = Object.prototype.toString.call(value).slice(8, -1);
  if (tag === 'Number' || tag === 'String' || tag === 'Boolean') return writeProblem(value.valueOf());
  const name = value.constructor?.name || tag;
  if (hasPrivateFields(prototype))
    return unwritable(`an instance of ${name} with private fields`, 'pass its content, or give it a toJSON');
  const isEmpty = (): boolean =>
    tag === 'Object' && Reflect.ownKeys(value).length === 0 && !hasGetters(prototype);
  if (Object.keys(value).length > 0 || isEmpty()) return undefined;
  return unwritable(`an instance of ${name} without public fields`, 'pass its content');
}

/** A getter of an instance without fields can show state that is kept elsewhere. */
function hasGetters(prototype: object): boolean {
  const parent = Object.getPrototypeOf(prototype);
  const members = Object.values(Object.getOwnPropertyDescriptors(prototype));
  return parent !== null && (members.some(({ get }) => get !== undefined) || hasGetters(parent));
}

const PRIVATE = new WeakMap<object, boolean>();

/** Only the source of a class shows its private fields, or the helpers with which a compiler has replaced them. */
function hasPrivateFields(prototype: object | null): boolean {
  if (prototype === null) return false;
  let has = PRIVATE.get(prototype);
  if (has === undefined) {
    has =
      /\bthis\.#[\w$]+(?![\w$(])|(__private|__classPrivateField|_class_private_field_)get\(/i.test(
        typeof prototype.constructor === 'function' ? String(prototype.constructor) : '',
      ) || hasPrivateFields(Object.getPrototypeOf(prototype));
    PRIVATE.set(prototype, has);
  }
  return has;
}

/**
 * As `JSON.stringify`, but writes a bigint, and throws LossError instead of dropping or replacing data. `name` begins the path of a field.
 * `isOwn`: see `stringifyExact`.
 */
export function stringify(name: string, value: unknown, isOwn = false): string | undefined {
  let needsExact = false;
  const check: Check = (part) => {
    needsExact ||= needsExactForm(part);
    return writeProblem(part);
  };
  const found = search(value, check, 0);
  // A cycle is left to `JSON.stringify`, which describes it.
  if (found?.problem) throw new LossError(name + found.path, found.problem);
  return needsExact ? stringifyExact(value, isOwn) : JSON.stringify(value);
}
