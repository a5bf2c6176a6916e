/** Goal: programs that import the SDK of a checkout by its path in release 0.6.0 get the present SDK. */
import { expect, test } from 'vitest';
import { ROOT } from '../support/root.js';

test.each([
  ['client', 'Client'],
  ['worker', 'Worker'],
])('dist/src/%s/index.js has the exports of the SDK', async (entry, name) => {
  const released = await import(`${ROOT}/dist/src/${entry}/index.js`);
  const present = await import(`${ROOT}/dist/src/sdk/${entry}/index.js`);
  expect(released[name]).toBeTypeOf('function');
  expect({ ...released }).toEqual({ ...present });
});
