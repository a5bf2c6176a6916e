import { createHash } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { AwsV4Signer } from 'aws4fetch';
import { BackupError } from './errors.js';
import { inOrder } from './in-order.js';
import type { Store, StoredFile } from './store.js';

/** Time limit of one request, which carries about 16 MiB at most. */
const REQUEST_MS = 120_000;
/** Waits before the repetitions of a failed request. */
const BACKOFFS_MS = [100, 400, 1_500, 4_000];
const LOCATION = /^s3:\/\/([a-z0-9][a-z0-9._-]{1,61}[a-z0-9])((?:\/(?!\.\.?(?:\/|$))[\w.=-]+)*)\/?$/;

/** Amazon answers these errors with the status 400, which does not show whether a repetition can help. */
const STATUS_OF_CODE = new Map([
  ['RequestTimeout', 408],
  ['ExpiredToken', 403],
  ['InvalidToken', 403],
]);

type Environment = Readonly<Record<string, string | undefined>>;

/** The objects below a prefix of a bucket. Credentials come only from the environment. */
export class S3Store implements Store {
  readonly location: string;
  /** URL of the bucket, without a final slash. */
  readonly #bucket: string;
  /** Empty, or with a final slash. */
  readonly #prefix: string;
  readonly #signing: { accessKeyId: string; secretAccessKey: string; sessionToken?: string; region: string };

  constructor(location: string, environment: Environment) {
    const [, bucket, path] = LOCATION.exec(location) ?? [];
    if (bucket === undefined) {
      throw new BackupError(
        'INVALID',
        `invalid store ${location}: expected s3://BUCKET/PREFIX, with a prefix of letters, digits, "/", ".", "_", "=" and "-"`,
      );
    }
    const variable = (name: string, form = /^[!-~]+$/): string | undefined => {
      const value = environment[name]?.trim() || undefined;
      if (value === undefined || form.test(value)) return value;
      throw new BackupError('INVALID', `${name} contains invalid characters`);
    };
    const accessKeyId = variable('AWS_ACCESS_KEY_ID');
    const secretAccessKey = variable('AWS_SECRET_ACCESS_KEY', /./);
    if (accessKeyId === undefined || secretAccessKey === undefined) {
      throw new BackupError('INVALID', `${location} needs AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY`);
    }
    const region = variable('AWS_REGION', /^[\w-]+$/);
    const sessionToken = variable('AWS_SESSION_TOKEN');
    this.location = `s3://${bucket}${path}`;
    this.#bucket = bucketUrl(bucket, variable('AWS_ENDPOINT_URL'), region);
    this.#prefix = `${path}/`.slice(1);
    this.#signing = {
      accessKeyId,
      secretAccessKey,
      region: region ?? 'us-east-1',
      ...(sessionToken !== undefined && { sessionToken }),
    };
  }

  async put(name: string, content: Uint8Array): Promise<void> {
    await this.#request('PUT', name, `/${this.#prefix}${name}`, content);
  }

  get(name: string): Promise<Buffer | null> {
    return this.#request('GET', name, `/${this.#prefix}${name}`);
  }

  async list(prefix: string): Promise<StoredFile[]> {
    const files: StoredFile[] = [];
    const first = `/?list-type=2&prefix=${encodeURIComponent(this.#prefix + prefix)}`;
    for (let query = first; ; ) {
      const page = readListing(String(await this.#request('GET', prefix, query)));
      if (page === null)
        throw new BackupError('STORE_FAILED', `${this.#bucket} returned an invalid list of objects`);
      for (const file of page.files) files.push({ ...file, name: file.name.slice(this.#prefix.length) });
      if (page.next === null) return files;
      query = `${first}&continuation-token=${encodeURIComponent(page.next)}`;
    }
  }

  async remove(names: readonly string[]): Promise<void> {
    for await (const _ of inOrder(names, 16, (name) =>
      this.#request('DELETE', name, `/${this.#prefix}${name}`),
    ));
  }

  /** Returns the body of the response, or null for a missing object. Repeats the request after a temporary error. */
  async #request(method: string, name: string, path: string, body?: Uint8Array): Promise<Buffer | null> {
    // The server checks the content against this header. Buckets with Object Lock require it.
    const headers =
      body === undefined ? {} : { 'content-md5': createHash('md5').update(body).digest('base64') };
    for (let tries = 0; ; tries++) {
      const signed = await new AwsV4Signer({
        ...this.#signing,
        service: 's3',
        method,
        url: this.#bucket + path,
        headers,
      }).sign();
      let status = 0;
      let problem: string;
      try {
        const response = await fetch(signed.url, {
          method,
          headers: signed.headers,
          body: body ?? null,
          redirect: 'manual',
          signal: AbortSignal.timeout(REQUEST_MS),
        });
        const content = Buffer.from(await response.arrayBuffer());
        if (response.ok) return content;
        const [code, message] = ['Code', 'Message'].map((tag) => textOf(content.toString(), tag) ?? '');
        if (code === 'NoSuchKey' && method !== 'PUT') return null;
        status = STATUS_OF_CODE.get(code!) ?? response.status;
        problem = `${response.status} ${code} ${message}`.trim().slice(0, 300);
      } catch (error) {
        const { message, cause } = error as Error & { cause?: NodeJS.ErrnoException };
        problem = cause?.message || cause?.code || message;
      }
      const isTemporary = status === 0 || status === 408 || status === 429 || status >= 500;
      if (!isTemporary || tries === BACKOFFS_MS.length) {
        throw new BackupError(
          status === 401 || status === 403 ? 'DENIED' : 'STORE_FAILED',
          `${method} ${this.location}/${name} failed at ${new URL(this.#bucket).host}: ${problem}`,
          isTemporary ? '' : 'check the name of the bucket, its permissions, and the variables AWS_…',
        );
      }
      await sleep(BACKOFFS_MS[tries]);
    }
  }
}

/** Returns the URL of a bucket. Without an endpoint, the bucket is at Amazon. */
export function bucketUrl(bucket: string, endpoint: string | undefined, region: string | undefined): string {
  if (endpoint !== undefined) {
    if (/^https?:\/\/[^@?#]+$/.test(endpoint) && URL.canParse(endpoint))
      return `${endpoint.replace(/\/+$/, '')}/${bucket}`;
    throw new BackupError('INVALID', 'AWS_ENDPOINT_URL: expected a URL such as https://s3.example.org');
  }
  if (region === undefined) {
    throw new BackupError(
      'INVALID',
      `s3://${bucket} needs AWS_REGION for Amazon S3, or AWS_ENDPOINT_URL for another service`,
    );
  }
  const host = `s3.${region}.amazonaws.com`;
  // The wildcard of the certificate does not cover a name with dots.
  return bucket.includes('.') ? `https://${host}/${bucket}` : `https://${bucket}.${host}`;
}

/** Reads a response of ListObjectsV2. `next` is the token of the next page. Returns null if the response is incomplete. */
export function readListing(xml: string): { files: StoredFile[]; next: string | null } | null {
  if (!xml.includes('</ListBucketResult>')) return null;
  const files = xml
    .split('<Contents>')
    .slice(1)
    .map((entry) => ({
      name: textOf(entry, 'Key') ?? '',
      bytes: Number(textOf(entry, 'Size') ?? Number.NaN),
      modified: Date.parse(textOf(entry, 'LastModified') ?? ''),
    }));
  if (files.some(({ name, bytes, modified }) => name === '' || Number.isNaN(bytes + modified))) return null;
  if (textOf(xml, 'IsTruncated') !== 'true') return { files, next: null };
  const next = textOf(xml, 'NextContinuationToken');
  return next ? { files, next } : null;
}

const ENTITIES: Readonly<Record<string, string>> = { amp: '&', lt: '<', gt: '>', quot: '"', apos: "'" };

/** Returns the text of the first element with this tag. */
function textOf(xml: string, tag: string): string | null {
  const text = new RegExp(`<${tag}>([^<]*)</${tag}>`).exec(xml)?.[1];
  const decode = (_: string, name?: string, number?: string): string =>
    name === undefined ? String.fromCharCode(Number(`0${number}`)) : ENTITIES[name]!;
  return text?.replace(/&(?:(amp|lt|gt|quot|apos)|#(\d+|x[\da-fA-F]+));/g, decode) ?? null;
}
