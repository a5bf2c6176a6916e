import type { Language } from '../../support/releases/sdk-sources.js';

/** A difference from a released SDK that is intended. */
interface Exception {
  readonly language: Language;
  /** The releases that behave differently from the present SDK. */
  readonly releases: readonly string[];
  /** Kinds of values or handlers, as the test of the language names them. */
  readonly kinds: readonly string[];
  readonly reason: string;
}

/** By the place of a value, the kinds that Python rejects there. All places of typed functions reject those of `ANYWHERE`. */
const ANYWHERE = [
  'iterators',
  'number keys',
  'other keys',
  'subclass',
  'union with text',
  'untyped classes',
  'untyped dates and ids',
  'untyped field',
  'untyped nan',
  'validator',
];
const UNTYPED = [
  'invalid default',
  'model',
  'serialization alias',
  'serializer',
  'typed',
  'typed nan',
  'union of twins',
];
const PYTHON_REJECTS = Object.entries({
  input: [...ANYWHERE, 'serializer', 'undeclared entry'],
  step: [...ANYWHERE, 'serializer', 'undeclared entry'],
  result: [...ANYWHERE, 'colliding keys', 'secret', 'undeclared entry', 'union of twins'],
  'untyped result': [...ANYWHERE, ...UNTYPED, 'colliding keys', 'secret'],
  checkpoint: [...ANYWHERE, ...UNTYPED],
  'task input': ['number keys', 'typed nan', 'untyped nan'],
  'task result': ['colliding keys', 'number keys', 'typed nan', 'untyped nan'],
}).flatMap(([place, kinds]) => kinds.map((kind) => `${place}: ${kind}`));
const PYTHON_WITH_STEPS = ['0.4.0', '0.5.0', '0.6.0', '0.7.0', '0.8.0'];

/** Everything else that a release accepted is accepted, and arrives equal. */
const EXCEPTIONS: readonly Exception[] = [
  // TypeScript
  {
    language: 'typescript',
    releases: ['0.8.0'],
    kinds: [
      ...['input', 'result', 'checkpoint'].flatMap((part) =>
        ['omitted field', 'invalid Date', 'NaN', 'cut text', 'bytes', 'empty collection', 'system error'].map(
          (kind) => `${part}: ${kind}`,
        ),
      ),
      ...[
        'result: hidden content',
        'checkpoint: hidden content',
        'input: 64-bit id',
        'result: Blob',
        'checkpoint: Blob',
      ],
      ...['returns a caught error', 'returns settled promises', 'returns a response'],
    ],
    reason: 'They arrived changed, with a warning.',
  },
  {
    language: 'typescript',
    releases: ['0.1.0', '0.2.0', '0.3.0'],
    kinds: ['input: hidden content'],
    reason: 'The job ran with {} in place of the content.',
  },
  {
    language: 'typescript',
    releases: ['0.1.0', '0.2.0', '0.3.0'],
    kinds: ['input: Blob', 'result: Blob'],
    reason: 'A Blob arrived as {}. Since 0.4.0, its bytes arrive.',
  },
  {
    language: 'typescript',
    releases: ['0.1.0', '0.2.0', '0.3.0'],
    kinds: ['wraps NonRetryableError'],
    reason: 'Programs of 0.4.0 rely on the cause to end the retries.',
  },
  {
    language: 'typescript',
    releases: ['0.1.0', '0.2.0'],
    kinds: ['returns NonRetryableError'],
    reason: 'The job succeeded although its handler reported a failure.',
  },
  // Go
  {
    language: 'go',
    releases: ['0.3.0', '0.5.0', '0.6.0', '0.7.0', '0.8.0'],
    kinds: [
      ...['input', 'result', 'checkpoint'].flatMap((use) => [`${use}: cut text`, `${use}: embedded cache`]),
      'result: hidden content',
      'checkpoint: hidden content',
    ],
    reason: 'They arrived changed, and are rejected.',
  },
  {
    language: 'go',
    releases: ['0.3.0'],
    kinds: ['input: hidden content'],
    reason: 'The job ran without the content.',
  },
  {
    language: 'go',
    releases: ['0.3.0'],
    kinds: ['RetryAfter of nil', '64-bit integer in an interface'],
    reason: 'Release 0.4.0 documents the opposite. RetryOnError has the earlier behaviour.',
  },
  {
    language: 'go',
    releases: ['0.3.0'],
    kinds: ['Snooze joins Permanent'],
    reason: 'Programs of 0.4.0 rely on Permanent to end the job.',
  },
  // Python
  {
    language: 'python',
    releases: ['0.3.0', ...PYTHON_WITH_STEPS],
    kinds: PYTHON_REJECTS.filter((kind) => !kind.startsWith('step')),
    reason: 'Rejected, because they arrived changed.',
  },
  {
    language: 'python',
    releases: PYTHON_WITH_STEPS,
    kinds: PYTHON_REJECTS.filter((kind) => kind.startsWith('step')),
    reason: 'Rejected, because they returned changed.',
  },
  {
    language: 'python',
    releases: ['0.3.0', ...PYTHON_WITH_STEPS],
    kinds: ['result: invalid default'],
    reason: 'The result had a null that its own type rejects, and now omits that field.',
  },
  {
    language: 'python',
    releases: ['0.3.0'],
    kinds: [
      'input: secret',
      'checkpoint: secret',
      'input: colliding keys',
      'checkpoint: colliding keys',
      'task input: colliding keys',
      'input: union of twins',
    ],
    reason: 'Rejected, because the handler got stars, one of two entries, or the wrong class.',
  },
  {
    language: 'python',
    releases: ['0.3.0'],
    kinds: ['input: typed nan', 'result: typed nan', 'input: serialization alias', 'unset fields'],
    reason: 'They arrived changed, and arrive intact since 0.4.0.',
  },
  {
    language: 'python',
    releases: ['0.4.0'],
    kinds: ['changed default', 'unset fields, to the old worker'],
    reason:
      'The payload has the values of unset fields, and a worker of 0.4.0 takes each field in it as set.',
  },
];

/** Returns the kinds that differ from a release, sorted. A test expects exactly these, so that a needless exception fails too. */
export function exceptionsOf(language: Language, release: string): string[] {
  return EXCEPTIONS.filter((each) => each.language === language && each.releases.includes(release))
    .flatMap((each) => each.kinds)
    .sort();
}
