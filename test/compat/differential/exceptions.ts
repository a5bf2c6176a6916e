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

/** Everything else that a release accepted is accepted, and arrives equal. */
const EXCEPTIONS: readonly Exception[] = [
  // TypeScript
  // Go
  // Python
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
