/** Goal: programs that import the SDK of a checkout by its paths in release 0.6.0 get the present SDK. */
import { createRequire } from 'node:module';
import { describe, expect, test } from 'vitest';
import { ROOT } from '../support/root.js';

describe.each([
  ['dist/src', (path: string) => import(path)],
  ['dist/commonjs/src', createRequire(import.meta.url)],
])('%s', (folder, load) => {
  test.each(['client', 'worker', 'opentelemetry', 'testing'])(
    '%s/index.js has the exports of the SDK',
    async (entry) => {
      const released = await load(`${ROOT}/${folder}/${entry}/index.js`);
      const present = await load(`${ROOT}/${folder}/sdk/${entry}/index.js`);
      expect(Object.keys(released)).not.toEqual([]);
      expect({ ...released }).toEqual({ ...present });
    },
  );
});
