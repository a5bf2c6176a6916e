/** Reads the responses of S3. The error codes are those of "Error responses" in Amazon's API reference. */
import { BackupError, UnreadableFile } from './errors.js';
import type { StoredFile } from './store.js';

/** A request that has failed. `status` is 0 if there was no response. */
export interface Failure {
  readonly status: number;
  readonly code: string;
  readonly text: string;
  readonly headers: Headers;
}

/** Errors that a repetition can avoid, although their status does not show it. */
const TEMPORARY =
  /^(RequestTimeout|IncompleteBody|BadDigest|OperationAborted|ConditionalRequestConflict|InternalError|SlowDown|KMS\.Throttling.*)$/;
/** Errors of GetObject that can concern a single object. */
const OF_OBJECT = /^(InvalidObjectState|AccessDenied|InternalError|KMS\..*)$/;

/** Returns null for a success. Only a GET has content, so an error document in another response is one even with the status 200. */
export async function failureOf(
  method: string,
  { ok, status, headers }: Response,
  content: Buffer,
): Promise<Failure | null> {
  if (ok && (method === 'GET' || !content.includes('<Error'))) return null;
  const xml = content.toString();
  // The code decides on a retry, so it also counts in a document that is cut off or not well-formed.
  const document = (await parse(xml)) ?? { Code: /<Code>([^<]*)<\/Code>/.exec(xml)?.[1] };
  const [code = '', message] = ['Code', 'Message'].map((tag) => textOf(document, tag) ?? '');
  return { status, code, headers, text: `${status} ${code} ${message}`.trim().slice(0, 300) };
}

export const isTemporary = ({ status, code }: Failure): boolean =>
  [0, 408, 429].includes(status) || (status >= 500 && status !== 501) || TEMPORARY.test(code);

export const isExpired = ({ code }: Failure): boolean =>
  ['ExpiredToken', 'TokenRefreshRequired', 'InvalidToken'].includes(code);

/** Returns the address of a temporary redirect. Credentials and backups go only to the same host, or from Amazon to Amazon. */
export function redirectOf({ code, headers }: Failure, url: string): string | null {
  const location = headers.get('location');
  if (code !== 'TemporaryRedirect' || location === null || !URL.canParse(location, url)) return null;
  const [from, to] = [new URL(url), new URL(location, url)];
  const isAmazon = [from, to].every(({ hostname }) =>
    /(^|\.)s3[\w.-]*\.amazonaws\.com(\.cn)?$/.test(hostname),
  );
  return to.protocol === from.protocol && (isAmazon || to.hostname === from.hostname) ? to.href : null;
}

/** Returns the error of a request that is given up. `isRenewable`: expired credentials may be replaced later. */
export function errorOf(failure: Failure, request: string, isRenewable: boolean): BackupError {
  const { status, code, text } = failure;
  const isDenied = isExpired(failure)
    ? !isRenewable
    : [401, 403].includes(status) && !['InvalidObjectState', 'RequestTimeTooSkewed'].includes(code);
  const Kind = OF_OBJECT.test(code) ? UnreadableFile : BackupError;
  return new Kind(isDenied ? 'DENIED' : 'STORE_FAILED', `${request}: ${text}`, hintOf(failure));
}

function hintOf(failure: Failure): string {
  const { status, code, headers } = failure;
  const region = headers.get('x-amz-bucket-region');
  if (code === 'InvalidObjectState') return 'the object is archived: make it readable with RestoreObject';
  if (code === 'RequestTimeTooSkewed') return 'set the clock of this machine';
  if (status === 301 || code === 'AuthorizationHeaderMalformed')
    return `set AWS_REGION to ${region ?? 'the region of the bucket'}`;
  return isTemporary(failure) ? '' : 'check the name of the bucket, its permissions, and the variables AWS_…';
}

/** Reads a response of ListObjectsV2. `next` is the token of the next page. Returns null if the response is incomplete. */
export async function readListing(xml: string): Promise<{ files: StoredFile[]; next: string | null } | null> {
  const listing = find(await parse(xml), 'ListBucketResult');
  if (listing === undefined) return null;
  const files = childrenOf(listing, 'Contents').map((entry) => ({
    name: textOf(entry, 'Key') ?? '',
    bytes: Number(textOf(entry, 'Size') ?? Number.NaN),
    modified: Date.parse(textOf(entry, 'LastModified') ?? ''),
    storageClass: textOf(entry, 'StorageClass'),
  }));
  if (files.some(({ name, bytes, modified }) => name === '' || Number.isNaN(bytes + modified))) return null;
  if (textOf(listing, 'IsTruncated') !== 'true') return { files, next: null };
  const next = textOf(listing, 'NextContinuationToken');
  return next ? { files, next } : null;
}

/** Uses the parser of Amazon's own client. Returns undefined for text that is not XML, such as the error page of a proxy. */
async function parse(xml: string): Promise<unknown> {
  const { parseXML } = await import('@aws-sdk/xml-builder');
  try {
    // The parser rejects a byte order mark.
    return parseXML(xml.trimStart());
  } catch {
    return undefined;
  }
}

/** Returns the children with this tag. The parser has an array only for a repeated tag. */
function childrenOf(element: unknown, tag: string): unknown[] {
  return [(element as Record<string, unknown>)[tag] ?? []].flat();
}

/** Returns the first element with this tag, at any depth. */
function find(element: unknown, tag: string): unknown {
  if (typeof element !== 'object') return undefined;
  const [child] = childrenOf(element, tag);
  return child ?? Object.values(element!).reduce((found, one) => found ?? find(one, tag), undefined);
}

function textOf(element: unknown, tag: string): string | undefined {
  const found = find(element, tag);
  // An element with attributes is an object.
  return typeof found === 'object' ? textOf(found, '#text') : (found as string | undefined);
}
