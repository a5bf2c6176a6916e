import { expect, it } from 'vitest';
import { toRun } from '../../support/releases/recorded.js';
import { type Language, releasesWithSdk } from '../../support/releases/sdk-sources.js';
import { exceptionsOf } from './exceptions.js';

/** Stands for the SDK of this checkout, in place of a version. */
export const PRESENT = 'present';

/** What has arrived in each case, or null if an SDK has rejected it. The name of a case is `KIND #VARIANT`. */
export type Observed = Readonly<Record<string, string | null>>;

/** Declares the tests of a language. `observe` runs all cases that both SDKs support. `broken` are kinds that 0.4.0 wrongly rejected. */
export function compareReleases(
  language: Language,
  observe: (producer: string, worker: string) => Promise<Observed>,
  broken: readonly string[],
): void {
  const runs = new Map<string, Observed>();
  const once = async (producer: string, worker: string): Promise<Observed> => {
    const pair = `${producer} ${worker}`;
    if (!runs.has(pair)) runs.set(pair, await observe(producer, worker));
    return runs.get(pair)!;
  };

  /** Returns one example for each kind that the release has accepted, and that arrives otherwise with the later SDK. */
  async function differences(release: string, later: string): Promise<Record<string, string>> {
    const cases = Object.entries(await once(release, release));
    const accepted = cases.filter(([, arrived]) => arrived !== null);
    expect(accepted.length).toBeGreaterThan(cases.length / 3);
    const found: Record<string, string> = {};
    for (const [producer, worker] of [
      [later, later],
      [release, later],
      [later, release],
    ] as const) {
      const now = await once(producer, worker);
      for (const [name, before] of accepted)
        if (now[name] !== before)
          found[name.split(' #')[0]!] ??= `${producer} to ${worker}: ${before} is now ${now[name]}`;
    }
    return found;
  }

  it.each(toRun(releasesWithSdk(language)))('whatever release %s accepted arrives equal', async (release) => {
    const found = await differences(release, PRESENT);
    expect(Object.keys(found).sort(), JSON.stringify(found, null, 2)).toEqual(
      exceptionsOf(language, release),
    );
  });

  it.runIf(broken.length > 0)(
    'would have failed with release 0.4.0 as the present SDK',
    { tags: 'long/sdks' },
    async () => {
      const found = Object.keys(await differences('0.3.0', '0.4.0'));
      const excepted = exceptionsOf(language, '0.3.0');
      expect(found.filter((kind) => !excepted.includes(kind))).toEqual(expect.arrayContaining([...broken]));
    },
  );
}
