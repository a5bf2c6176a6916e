/** Finds the data that `JSON.stringify` and `JSON.parse` would lose without an error. */
import { isAnyArrayBuffer, isDate, isMap, isNativeError, isNumberObject, isSet } from 'node:util/types';
import { warnOnce } from './warnings.js';

/** Where a value belongs. */
export interface Origin {
  /** The function or call that a warning names. */
  readonly subject: string;
  /** Begins the path of a field. Each part other than `result` and `checkpoint` is an input. */
  readonly part: string;
  /** The option `strictValues`: every loss is an error. */
  readonly isStrict: boolean;
  readonly step?: string | undefined;
}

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

/** A cycle is left to `JSON.stringify`, which describes it. So is a getter or a proxy that throws. */
function find({ part }: Origin, value: unknown, check: Check): LossError | undefined {
  try {
    const found = search(value, check, 0);
    return found?.problem ? new LossError(part + found.path, found.problem) : undefined;
  } catch {
    return undefined;
  }
}

/** Throws with `strictValues`, and warns otherwise. Paths and steps can contain data, so another one causes no further warning. */
export function reportLoss({ subject, part, step, isStrict }: Origin, loss: LossError): void {
  if (isStrict) throw loss;
  warnOnce(
    `${subject}${step === undefined ? '' : `, step "${step}"`}: continuing with a changed value: ${loss.message}`,
    'GEARMESH_VALUE_CHANGED',
    [subject, step === undefined ? part : 'step', loss.description.replace(/\d/g, '')].join(),
  );
}

function hasToJson(value: unknown): boolean {
  return typeof (value as { toJSON?: unknown }).toJSON === 'function';
}

const unwritable = (what: string, advice: string): string =>
  `cannot be written as JSON: it is ${what}; ${advice}`;

function writeProblem(value: unknown): string | undefined {
  if (typeof value === 'number')
    return Number.isFinite(value) ? undefined : unwritable(String(value), 'pass null or a string');
  if (typeof value === 'bigint')
    return hasToJson(value) ? undefined : unwritable('a BigInt', 'pass a string');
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
  if (Object.keys(value).length > 0 || (tag === 'Object' && !hasMembers(prototype))) return undefined;
  return unwritable(
    `an instance of ${value.constructor?.name || tag} without public fields`,
    'pass its content',
  );
}

/** True for a class with getters or methods, which can expose private fields. */
function hasMembers(prototype: object): boolean {
  const parent = Object.getPrototypeOf(prototype);
  return parent !== null && (Reflect.ownKeys(prototype).length > 1 || hasMembers(parent));
}

/** For a value with a `writeProblem`: true if it has content, and nothing of that arrives. */
function isGone(value: unknown): boolean {
  if (typeof value !== 'object' || value === null || isDate(value) || isNumberObject(value)) return false;
  if (Symbol.asyncIterator in value || 'then' in value || value instanceof Blob) return true;
  const { size, byteLength } = value as { size?: unknown; byteLength?: unknown };
  if (Object.keys(value).length > 0 || (size ?? byteLength) === 0) return false;
  if (Object.prototype.toString.call(value) !== '[object Object]' || Reflect.ownKeys(value).length > 0)
    return true;
  // Only the source of a class shows its private fields, or the helpers with which a compiler has replaced them.
  for (let type = value.constructor; typeof type === 'function'; type = Object.getPrototypeOf(type))
    if (/\.#|private_?(field|get)/i.test(Function.prototype.toString.call(type))) return true;
  return false;
}

function goneProblem(value: unknown): string | undefined {
  const problem = writeProblem(value);
  return problem !== undefined && isGone(value) ? problem : undefined;
}

/**
 * As `JSON.stringify`, but reports where that drops or replaces data. Throws LossError for an input whose content would be gone. The work
 * behind a result or a checkpoint is done, so their losses are errors only with `strictValues`.
 */
export function stringify(origin: Origin, value: unknown): string | undefined {
  let text: string | undefined;
  try {
    text = JSON.stringify(value);
  } catch (error) {
    throw find(origin, value, (one) => (typeof one === 'bigint' ? writeProblem(one) : undefined)) ?? error;
  }
  const first = find(origin, value, writeProblem);
  if (first === undefined) return text;
  if (text === undefined) throw first;
  const gone = find(origin, value, goneProblem);
  if (gone !== undefined && origin.part !== 'result' && origin.part !== 'checkpoint') throw gone;
  reportLoss(origin, gone ?? first);
  return text;
}

/** Reports a rounded integer, such as a 64-bit id of another language, in a value that was parsed from `text`. */
export function checkRounded(origin: Origin, value: unknown, text: string): void {
  if (!/(?:^|[\s:,[-])\d{16}/.test(text)) return;
  const rounded = new Map<unknown, string>();
  const withoutStrings = text.replace(/\\./g, '').replace(/"[^"]*"/g, '');
  for (const [digits] of withoutStrings.matchAll(/(?<![\d.])-?\d{16,}(?![\d.eE])/g)) {
    const number = Number(digits);
    if (String(number) === digits || (Number.isFinite(number) && BigInt(number) === BigInt(digits))) continue;
    rounded.set(number, `JavaScript would round the integer ${digits.slice(0, 40)}; send it as a string`);
  }
  const loss = rounded.size > 0 && find(origin, value, (part) => rounded.get(part));
  if (loss) reportLoss(origin, loss);
}
