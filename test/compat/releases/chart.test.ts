/** Goal: `helm upgrade` accepts the values of a release, and each value has the effect that it had in the chart of that release. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { NO_HELM } from '../../support/kubernetes/control-plane.js';
import { CASES, type ChartCase, factsOf, pathsOf } from '../../support/releases/chart-facts.js';
import { RELEASES, releasesWith } from '../../support/releases/recorded.js';
import { ROOT } from '../../support/root.js';

const CHART = join(ROOT, 'k8s/chart');
/** Values that act only on a running cluster. The tests in test/kubernetes check them. */
const NOT_RENDERED = ['requireReadyPods'];
/** The text of this script changes with the releases. The tests in test/kubernetes run it. */
const RESTORE_SCRIPT = /initContainers\[restore\]\.command\[\]=.*\n/;

describe.each(releasesWith('chart'))('the chart values of release %s', (version) => {
  const read = (file: string): string => readFileSync(join(RELEASES, version, 'chart', file), 'utf8');
  const defaults = parse(read('values.yaml'));
  const cases = JSON.parse(read(CASES)) as ChartCase[];

  it('all have a recorded effect', () => {
    const effective = cases.flatMap(({ effects }) =>
      Object.keys(effects).filter((path) => effects[path]!.length > 0),
    );
    const lacksEffect = (path: string): boolean => !effective.some((one) => `${one}.`.startsWith(`${path}.`));
    expect(pathsOf(defaults).filter(lacksEffect)).toEqual(NOT_RENDERED);
  });

  it.skipIf(NO_HELM)('have these effects in the present chart', () => {
    for (const { values, effects } of cases) {
      const facts = factsOf(CHART, values);
      const isLost = (effect: string): boolean => facts.has(effect.slice(1)) !== effect.startsWith('+');
      const lost = Object.entries(effects).flatMap(([path, all]) =>
        all.filter((one) => !RESTORE_SCRIPT.test(one) && isLost(one)).map((one) => `${path}: ${one}`),
      );
      expect(lost).toEqual([]);
    }
  });

  it.skipIf(NO_HELM)(
    'render the same objects with the defaults of the release as with the present ones',
    () => {
      const image = { repository: 'gearmesh' };
      expect(factsOf(CHART, { ...defaults, image: { ...defaults.image, ...image } })).toEqual(
        factsOf(CHART, { image }),
      );
    },
  );
});
