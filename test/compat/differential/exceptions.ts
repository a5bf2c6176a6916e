import type { Language } from '../../support/releases/sdk-sources.js';

const byPlace = (kinds: Record<string, string[]>): string[] =>
  Object.entries(kinds).flatMap(([place, all]) => all.map((kind) => `${place}: ${kind}`));

const TYPESCRIPT = [
  'omitted field',
  'invalid Date',
  'NaN',
  'cut text',
  'bytes',
  'empty collection',
  'system error',
];
const GO = ['cut text', 'embedded cache'];
/** Kinds of Python values that JSON changes: with the type that they declare, and without a type. */
const TYPED = [
  ...['number keys', 'other keys', 'untyped classes', 'untyped dates and ids', 'untyped field'],
  ...['subclass', 'union with text', 'validator', 'iterators', 'untyped nan'],
];
const UNTYPED = [
  ...TYPED,
  ...[
    'invalid default',
    'model',
    'serialization alias',
    'serializer',
    'typed',
    'union of twins',
    'typed nan',
  ],
];
const OF_TASKS = ['number keys', 'typed nan', 'untyped nan'];

/**
 * The kinds of values or handlers, as the test of each language names them, that the last release has delivered with a change. They now
 * arrive intact, or are rejected. Everything else that it accepted arrives equal.
 */
const EXCEPTIONS: Partial<Record<Language, readonly string[]>> = {
  typescript: [
    ...byPlace({
      input: [...TYPESCRIPT, '64-bit id'],
      result: [...TYPESCRIPT, 'hidden content', 'Blob'],
      checkpoint: [...TYPESCRIPT, 'hidden content', 'Blob'],
    }),
    ...['returns a caught error', 'returns settled promises', 'returns a response'],
  ],
  go: byPlace({ input: GO, result: [...GO, 'hidden content'], checkpoint: [...GO, 'hidden content'] }),
  python: byPlace({
    input: [...TYPED, 'serializer', 'undeclared entry'],
    step: [...TYPED, 'serializer', 'undeclared entry'],
    result: [...TYPED, 'colliding keys', 'secret', 'undeclared entry', 'union of twins', 'invalid default'],
    'untyped result': [...UNTYPED, 'colliding keys', 'secret'],
    checkpoint: UNTYPED,
    'task input': OF_TASKS,
    'task result': [...OF_TASKS, 'colliding keys'],
  }),
};

/** Returns the kinds that differ from the last release, sorted. A test expects exactly these, so that a needless exception fails too. */
export function exceptionsOf(language: Language): string[] {
  return [...(EXCEPTIONS[language] ?? [])].sort();
}
