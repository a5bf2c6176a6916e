/** A body that is a list of objects in JSON. Their keys are the options of the call for a single item. */
import { GearmeshError } from '../../../../cluster/state/errors.js';
import { invalid } from '../../common/checks/validate.js';
import type { Call } from './call.js';
import { parseJson, readInline } from './content.js';
import { Options } from './options.js';

const ITEMS_MAX = 1_000;

export type Item = Readonly<Record<string, unknown>>;

/** `what`: the items, in the plural. */
export async function readItems(call: Call, bytesMax: number, what: string): Promise<readonly unknown[]> {
  const items = parseJson(await readInline(call, bytesMax, `a list of ${what}`));
  if (!Array.isArray(items) || items.length === 0 || items.length > ITEMS_MAX)
    throw invalid('body', `must be a list of 1 to ${ITEMS_MAX} ${what}`);
  return items;
}

export function isItem(value: unknown): value is Item {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

/** A list repeats its option. Throws for a key that is not in `known`. */
export function optionsOf(item: Item, known: readonly string[]): Options {
  const query = new URLSearchParams();
  for (const [name, values] of Object.entries(item)) {
    for (const value of [values].flat()) {
      if (typeof value === 'object') throw invalid(name, 'must be a string, a number, true or false');
      if (typeof value === 'number' && Math.abs(value) > Number.MAX_SAFE_INTEGER)
        throw invalid(name, 'is a number that JSON cannot keep exactly: put it in quotes');
      // The code of an error can quote any text.
      query.append(name, name === 'code' ? String(value) : wellFormed(name, String(value)));
    }
  }
  return new Options(query.toString(), known);
}

/** Returns the bytes of the field `name`, or of its twin with the suffix `_base64`. Throws if they exceed the size for the log. */
export function bytesOf({ api }: Call, name: string, text: unknown, base64: unknown, advice: string): Buffer {
  const twin = `${name}_base64`;
  if (text !== undefined && base64 !== undefined) throw invalid(twin, `cannot be combined with ${name}`);
  const bytes =
    base64 === undefined
      ? Buffer.from(text === undefined ? '' : wellFormed(name, stringOf(name, text)))
      : Buffer.from(stringOf(twin, base64), 'base64');
  if (base64 !== undefined && bytes.toString('base64') !== base64)
    throw invalid(twin, 'must be base 64 with padding and without line breaks');
  const { payloadBytesMax } = api.settings();
  if (bytes.length <= payloadBytesMax) return bytes;
  throw new GearmeshError('PAYLOAD_TOO_LARGE', {
    message: `${name}: is longer than ${payloadBytesMax} bytes: ${advice}`,
  });
}

/** UTF-8 has no form for half of a surrogate pair, so different texts would become the same bytes. */
function wellFormed(field: string, text: string): string {
  if (/\p{Surrogate}/u.test(text))
    throw invalid(field, 'has half of a surrogate pair, which is no character');
  return text;
}

export function stringOf(field: string, value: unknown): string {
  if (typeof value !== 'string') throw invalid(field, 'must be a string');
  return value;
}
