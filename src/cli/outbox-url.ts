import { readLimitedText } from '../config/read-file.js';
import { type Parameters, parseUrl } from '../outbox/url.js';
import { CliError } from './cli-error.js';
import type { CliContext } from './context.js';
import { fileProblem } from './text-file.js';

/** Reads the URL of the outbox's database. Throws CliError, which shows neither the URL nor a path that could be one. */
export function outboxUrl({ environment }: CliContext, urlFile: string | undefined): Parameters {
  const { GEARMESH_OUTBOX_URL: url, GEARMESH_OUTBOX_URL_FILE: file } = environment;
  if (urlFile !== undefined) return fromFile('--url-file', urlFile, environment);
  if (url && file)
    throw new CliError('USAGE', 'set only one of GEARMESH_OUTBOX_URL and GEARMESH_OUTBOX_URL_FILE');
  if (file) return fromFile('GEARMESH_OUTBOX_URL_FILE', file, environment);
  if (url) return parsed('GEARMESH_OUTBOX_URL', url, environment);
  throw new CliError(
    'USAGE',
    'the URL of the database is missing: set GEARMESH_OUTBOX_URL, or use --url-file',
  );
}

function fromFile(source: string, path: string, environment: Parameters): Parameters {
  let text: string;
  try {
    text = readLimitedText(path, 1);
  } catch (error) {
    const problem = /[:@=]/.test(path)
      ? 'expected the path of a readable file; the value is not shown because it may be a secret'
      : `cannot read "${path}": ${fileProblem(error)}`;
    throw new CliError('USAGE', `${source}: ${problem}`);
  }
  return parsed(source, text, environment);
}

function parsed(source: string, url: string, environment: Parameters): Parameters {
  try {
    return parseUrl(url.trim(), environment);
  } catch (error) {
    throw new CliError('USAGE', `${source}: ${(error as Error).message}`);
  }
}
