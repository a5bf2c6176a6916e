import { readLimitedText } from '../../server/config/read-file.js';
import { type Parameters, parseUrl } from '../outbox/url.js';
import { CliError } from './cli-error.js';
import type { CliContext } from './context.js';
import { fileProblem } from './text-file.js';

/** Reads the URL of the outbox's database. Throws CliError, which shows neither the URL nor a path that could be one. */
export function outboxUrl(context: CliContext, urlFile: string | undefined): Parameters {
  const [source, url] = find(context, urlFile);
  try {
    return parseUrl(url.trim(), context.environment);
  } catch (error) {
    throw new CliError('USAGE', `${source}: ${(error as Error).message}`);
  }
}

type Found = [source: string, url: string];

function find({ environment }: CliContext, urlFile: string | undefined): Found {
  const { GEARMESH_OUTBOX_URL: url, GEARMESH_OUTBOX_URL_FILE: file } = environment;
  if (urlFile !== undefined) return fromFile('--url-file', urlFile);
  if (url && file)
    throw new CliError('USAGE', 'set only one of GEARMESH_OUTBOX_URL and GEARMESH_OUTBOX_URL_FILE');
  if (file) return fromFile('GEARMESH_OUTBOX_URL_FILE', file);
  if (url) return ['GEARMESH_OUTBOX_URL', url];
  throw new CliError(
    'USAGE',
    'the URL of the database is missing: set GEARMESH_OUTBOX_URL, or use --url-file',
  );
}

function fromFile(source: string, path: string): Found {
  try {
    return [source, readLimitedText(path, 1)];
  } catch (error) {
    const problem = /[:@=]/.test(path)
      ? 'expected the path of a readable file; the value is not shown because it may be a secret'
      : `cannot read "${path}": ${fileProblem(error)}`;
    throw new CliError('USAGE', `${source}: ${problem}`);
  }
}
