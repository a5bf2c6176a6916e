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
];

/** Returns the kinds that differ from a release, sorted. A test expects exactly these, so that a needless exception fails too. */
export function exceptionsOf(language: Language, release: string): string[] {
  return EXCEPTIONS.filter((each) => each.language === language && each.releases.includes(release))
    .flatMap((each) => each.kinds)
    .sort();
}
