/** Reads values of a handler. No function throws, even if a getter, proxy trap or conversion of the value does. */
import { inspect, types } from 'node:util';

export function isA<T>(value: unknown, type: abstract new (...args: never[]) => T): value is T {
  try {
    return value instanceof type;
  } catch {
    return false;
  }
}

/** Also true for an error of another realm, such as the errors of Node.js in a test of Jest. */
export function isError(value: unknown): value is Error {
  return typeof value === 'object' && (isA(value, Error) || types.isNativeError(value));
}

export function property(of: object, name: PropertyKey): unknown {
  try {
    return Reflect.get(of, name);
  } catch {
    return undefined;
  }
}

export function text(value: unknown): string {
  return typeof value === 'string' ? value : '';
}

/** Converts a value to text. Shows its structure if the conversion is only '[object …]'. */
export function describe(value: unknown): string {
  try {
    const converted = String(value);
    if (!converted.startsWith('[object ')) return converted;
  } catch {
    // The value has no conversion to text.
  }
  try {
    return inspect(value, { depth: 2, breakLength: Number.POSITIVE_INFINITY, customInspect: false });
  } catch {
    return 'a value that cannot be converted to text';
  }
}
