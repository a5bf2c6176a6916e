/** Tests with a full disk and a failing disk: no acknowledged data is lost, and every failure is reported. */
import { expect, it } from 'vitest';
import { everyNth } from '../support/tier.js';
import { callsOf, FAULTS, type FaultFigures, tortureByFault } from './faults.js';
import { LIMIT_MS, report, seeds } from './seeds.js';

it(
  'no acknowledged data is lost if any call of the disk fails, and the failure is reported',
  async () => {
    const figures: FaultFigures = new Map();
    let tried = 0;
    for (const seed of seeds(1, 0.15)) {
      const calls = (await callsOf(seed)).length;
      expect(calls).toBeGreaterThan(200);
      for (let at = 1; at <= calls; at++) {
        const faults = everyNth(FAULTS, 3, at);
        for (const [code, how] of faults) await tortureByFault(seed, { at, code, how }, figures);
        tried += faults.length;
      }
    }
    report(`faults by call and result (${tried} in total)`, Object.fromEntries([...figures].sort()));
    // Failed writes and syncs must reach the caller as the error FAILED.
    for (const call of ['write', 'sync']) expect(figures.get(`${call} EIO: FAILED`)).toBeGreaterThan(20);
  },
  LIMIT_MS,
);
