import { expect, it } from 'vitest';
import { LAST_RELEASE } from '../../support/releases/recorded.js';
import type { Language } from '../../support/releases/sdk-sources.js';
import { exceptionsOf } from './exceptions.js';

/** Stands for the SDK of this checkout, in place of a version. */
export const PRESENT = 'present';
export { LAST_RELEASE };

/** What has arrived in each case, or null if an SDK has rejected it. The name of a case is `KIND #VARIANT`. */
export type Observed = Readonly<Record<string, string | null>>;

/** Declares the test of a language. `observe` runs all cases. */
export function compareReleases(
  language: Language,
  observe: (producer: string, worker: string) => Promise<Observed>,
): void {
  it('whatever the last release accepted arrives equal', async () => {
    const cases = Object.entries(await observe(LAST_RELEASE, LAST_RELEASE));
    const accepted = cases.filter(([, arrived]) => arrived !== null);
    expect(accepted.length).toBeGreaterThan(cases.length / 3);
    // One example for each kind that arrives otherwise.
    const found: Record<string, string> = {};
    for (const [producer, worker] of [
      [PRESENT, PRESENT],
      [LAST_RELEASE, PRESENT],
      [PRESENT, LAST_RELEASE],
    ] as const) {
      const now = await observe(producer, worker);
      for (const [name, before] of accepted)
        if (now[name] !== before)
          found[name.split(' #')[0]!] ??= `${producer} to ${worker}: ${before} is now ${now[name]}`;
    }
    expect(Object.keys(found).sort(), JSON.stringify(found, null, 2)).toEqual(exceptionsOf(language));
  });
}
