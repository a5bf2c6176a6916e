import { join } from 'node:path';
import { installApplication } from '../php.js';
import { unpackSdk } from './sdk-sources.js';

/** File with the `StoredPhpJob`s of a release, as JSON. */
export const PHP_JOBS = 'php/jobs.json';

/** A job as the package of a release has submitted it. */
export interface StoredPhpJob {
  readonly framework: string;
  readonly function: string;
  /** One character for each byte. */
  readonly payload: string;
  readonly contentType: string;
  readonly metadata: Readonly<Record<string, string>>;
  readonly retry: { readonly maxAttempts: number | undefined };
}

/** Installs the application of a release's tests with its package in the folder `released` of `directory`. Returns its sources. */
export async function installReleased(version: string, directory: string): Promise<string> {
  const sources = join(unpackSdk(version, 'php', join(directory, 'package')), 'tests');
  const fromFolder =
    'composer config repositories.gearmesh path ../package; composer require gearmesh/gearmesh:@dev';
  await installApplication(join(directory, 'released'), fromFolder, sources);
  return sources;
}
