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
    releases: ['0.3.0'],
    kinds: ['input: hidden content'],
    reason: 'The job ran without the content.',
  },
  {
    language: 'go',
    releases: ['0.3.0'],
    kinds: ['RetryAfter of nil', '64-bit integer in an interface'],
    reason: 'Release 0.4.0 documents the opposite. RetryOnError and FloatNumbers have the earlier behaviour.',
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
