import { expect, it } from 'vitest';
import { groupCreate } from '../../../../src/cluster/state/commands/groups.js';
import type { JobSpec } from '../../../../src/cluster/state/index.js';
import { SINCE } from '../../../../src/cluster/state/levels.js';
import { COMMON_LIMITS, type CommonLimit } from '../../../../src/cluster/state/settings/setting-types.js';
import { restored } from './failure-fixture.js';
import { asFunction, type CoreFixture, SECRET, withOldLevels } from './fixture.js';
import { atStepLevel, related, unique } from './group-fixture.js';

/** Adds one unit, and returns the limit that refuses it, or ''. */
type Add = (f: CoreFixture, namespace: string, name: string) => string;

const job = (f: CoreFixture, namespace: string, spec: Partial<JobSpec>) =>
  f.do((b) => b.submit(namespace, f.spec(spec))).submissions.get(0)!.limit;
const command = (f: CoreFixture, encode: Parameters<CoreFixture['do']>[0]) =>
  f.do(encode).results.get(0)!.limit;
const options = { name: '', keep: true, failFast: false, idleTimeoutMs: 1e6, retentionMs: 0 };
const group: Add = (f, namespace, id) =>
  command(f, groupCreate({ namespace, id, reach: null, parentId: '', options }).encode);
const member: Add = (f, namespace, groupId) =>
  group(f, namespace, groupId) || job(f, namespace, related({ groupId }));
const calendar = { minutesLow: 1, minutesHigh: 0, hours: 1, daysOfMonth: 2, months: 2, daysOfWeek: 127 };
const worker = { name: 'w', secretDigest: SECRET, functions: [asFunction('f')], resumable: true, credit: 0 };

const ADD: Record<CommonLimit, Add> = {
  jobsMax: (f, namespace) => job(f, namespace, {}),
  functionsMax: (f, namespace, name) => job(f, namespace, { function: name }),
  keysMax: (f, namespace, key) => job(f, namespace, { key }),
  windowsMax: (f, namespace, uniqueKey) => job(f, namespace, { ...unique({ windowMs: 1e6 }), uniqueKey }),
  groupsMax: group,
  keptJobsMax: member,
  cohortsMax: member,
  sessionsMax: (f, namespace) => command(f, (b) => b.sessionOpen({ ...worker, namespace })),
  schedulesMax: (f, namespace) => command(f, (b) => b.scheduleCreate(namespace, { job: f.spec(), calendar })),
};

it.each(COMMON_LIMITS)('one namespace can use all of %s, and ten others a hundredth each', (limit) => {
  withOldLevels();
  let f = atStepLevel({ [limit]: 200 });
  const fill = (namespace: string): number => {
    for (let count = 0; ; count++) {
      const refusal = ADD[limit](f, namespace, `n${count}`);
      if (refusal === '') continue;
      expect(refusal).toBe(limit);
      return count;
    }
  };
  expect([fill('careless'), fill('early')]).toEqual([200, 0]);
  f.do((b) => b.level(SINCE.namespaceReserves));
  f = restored(f);
  expect(ADD[limit](f, 'careless', 'more')).toBe(limit);
  expect([...'abcdefghijk'].map(fill)).toEqual([...Array(10).fill(2), 0]);
});

it('a namespace with more than 1,000 functions gets no reserve of jobs', () => {
  const f = atStepLevel({ jobsMax: 200 });
  f.do((b) => {
    b.level(SINCE.namespaceReserves);
    for (let i = 0; i <= 1_000; i++) b.queueCreate('wide', `f${i}`);
    for (let i = 0; i < 200; i++) b.submit('careless', f.spec());
  });
  expect([job(f, 'wide', {}), job(f, 'small', {})]).toEqual(['jobsMax', '']);
});
