import { existsSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { type Browser, chromium } from 'playwright-core';
import { REQUIRED } from '../support/required.js';

/** The headless shell has the same engine as the whole browser, and needs half of its CPU time. */
const NAMES = ['chromium-headless-shell', 'chromium', 'chromium-browser', 'google-chrome'];
const PROGRAM =
  process.env.CHROMIUM ??
  (process.env.PATH ?? '')
    .split(delimiter)
    .flatMap((folder) => NAMES.map((name) => join(folder, name)))
    .find((path) => existsSync(path));

const HAS_CHROMIUM = PROGRAM !== undefined;

/** True if the tests are skipped for lack of a browser. In CI they run and fail. */
export const NO_CHROMIUM = !HAS_CHROMIUM && !REQUIRED;

/** Starts a headless browser with an empty profile and without background networking. */
export function launch(): Promise<Browser> {
  if (PROGRAM === undefined) throw new Error('no Chromium found: install it, or set CHROMIUM to its path');
  return chromium.launch({
    executablePath: PROGRAM,
    args: [
      '--disable-gpu',
      '--disable-quic',
      '--no-first-run',
      '--disable-background-networking',
      '--disable-component-update',
      '--disable-sync',
      '--font-render-hinting=none',
      '--disable-lcd-text',
    ],
  });
}
