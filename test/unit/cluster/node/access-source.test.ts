import { setImmediate } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { expect, it } from 'vitest';
import { SimFixture } from './sim-fixture.js';

it('the access source does not keep the old state alive during a restore', async () => {
  setFlagsFromString('--expose-gc');
  const collect = runInNewContext('gc') as () => void;
  const fixture = await SimFixture.started(1, { nodes: 1 });
  const { accessSource, booted } = fixture.leader.node!;
  const { revision } = accessSource;
  const old = new WeakRef(accessSource.tables!);
  booted!.core.beginRestore();
  // A WeakRef keeps its target until the end of the turn.
  await setImmediate();
  collect();
  expect(old.deref() === undefined).toBe(true);
  expect(accessSource.revision).toBeGreaterThan(revision);
});
