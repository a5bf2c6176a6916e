import { createHash } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { AwsV4Signer } from 'aws4fetch';
import { doubledMs } from '../../shared/common/doubling.js';
import { BackupError, isStoreFailure } from './errors.js';
import { inOrder } from './in-order.js';
import {
  errorOf,
  type Failure,
  failureOf,
  isExpired,
  isTemporary,
  readListing,
  redirectOf,
} from './s3-answers.js';
import {
  type CredentialSource,
  type Credentials,
  credentialSource,
  UnverifiedToken,
  type Variables,
} from './s3-credentials.js';
import { limited, type Store, type StoredFile, type StoreLimits } from './store.js';

/** Longest wait for the next bytes of a response. It doubles with each repetition, so that a slow store still works. */
const STALL_MS = 10_000;
/** The progress of an upload is not visible, so its time limit assumes this speed. */
const UPLOAD_BYTES_PER_MS = 64;
const CREDENTIALS_MS = 30_000;
const RETRY_AFTER_MS_MAX = 20_000;
/** Waits before the repetitions of a failed request. */
const BACKOFFS_MS = [100, 400, 1_500, 4_000];
const LOCATION = /^s3:\/\/([a-z0-9][a-z0-9._-]{1,61}[a-z0-9])((?:\/(?!\.\.?(?:\/|$))[\w.=-]+)*)\/?$/;

type Environment = Readonly<Record<string, string | undefined>>;

/** The objects below a prefix of a bucket. */
export class S3Store implements Store {
  readonly location: string;
  /** URL of the bucket, without a final slash. */
  readonly #bucket: string;
  /** Empty, or with a final slash. */
  readonly #prefix: string;
  readonly #region: string;
  readonly #credentials: CredentialSource;
  readonly #limits: StoreLimits;

  constructor(location: string, environment: Environment, limits: StoreLimits = {}) {
    const [, bucket, path] = LOCATION.exec(location) ?? [];
    if (bucket === undefined) {
      throw new BackupError(
        'INVALID',
        `invalid store ${location}: expected s3://BUCKET/PREFIX, with a prefix of letters, digits, "/", ".", "_", "=" and "-"`,
      );
    }
    const variable: Variables = (name, form = /^[!-~]+$/) => {
      const value = environment[name]?.trim() || undefined;
      if (value === undefined || form.test(value)) return value;
      throw new BackupError('INVALID', `${name} contains invalid characters`);
    };
    const region = variable('AWS_REGION', /^[\w-]+$/) ?? variable('AWS_DEFAULT_REGION', /^[\w-]+$/);
    this.location = `s3://${bucket}${path}`;
    this.#region = region ?? 'us-east-1';
    this.#credentials = credentialSource(location, variable, this.#region);
    this.#bucket = bucketUrl(bucket, variable('AWS_ENDPOINT_URL_S3') ?? variable('AWS_ENDPOINT_URL'), region);
    this.#prefix = `${path}/`.slice(1);
    this.#limits = limits;
  }

  async put(name: string, content: Uint8Array): Promise<void> {
    await this.#request('PUT', name, `/${this.#prefix}${name}`, content);
  }

  get(name: string): Promise<Buffer | null> {
    return this.#request('GET', name, `/${this.#prefix}${name}`);
  }

  async list(prefix: string, after = ''): Promise<StoredFile[]> {
    const files: StoredFile[] = [];
    const first = `/?list-type=2&prefix=${encodeURIComponent(this.#prefix + prefix)}`;
    const tokens = new Set<string | null>();
    for (let query = first + (after && `&start-after=${encodeURIComponent(this.#prefix + after)}`); ; ) {
      const page = await readListing(String(await this.#request('GET', prefix, query)));
      if (page === null || tokens.has(page.next))
        throw new BackupError('STORE_FAILED', `${this.#bucket} returned an invalid list of objects`);
      for (const file of page.files) files.push({ ...file, name: file.name.slice(this.#prefix.length) });
      if (page.next === null) return files;
      tokens.add(page.next);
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
    const { stallMs = STALL_MS } = this.#limits;
    const request = `${method} ${this.location}/${name} failed at ${new URL(this.#bucket).host}`;
    let url = this.#bucket + path;
    let forceRefresh = false;
    for (let tries = 0; ; tries++) {
      const credentials = await this.#getCredentials(forceRefresh);
      const answer = await this.#send(credentials, method, url, doubledMs(stallMs, tries), body);
      if (Buffer.isBuffer(answer)) return answer;
      if (answer.code === 'NoSuchKey' && method !== 'PUT') return null;
      const isRenewable = credentials.expiration !== undefined;
      const redirect = redirectOf(answer, url);
      url = redirect ?? url;
      forceRefresh = isRenewable && isExpired(answer);
      const error = errorOf(answer, request, isRenewable);
      if (!(forceRefresh || redirect !== null || isTemporary(answer))) throw error;
      const askedMs = Math.min(1000 * (Number(answer.headers.get('retry-after')) || 0), RETRY_AFTER_MS_MAX);
      await this.#backOff(error, tries, askedMs);
    }
  }

  async #getCredentials(forceRefresh: boolean): Promise<Credentials> {
    for (let tries = 0; ; tries++) {
      try {
        return await limited(
          `get credentials for ${this.location}`,
          CREDENTIALS_MS,
          this.#limits.signal,
          () => this.#credentials({ forceRefresh }),
        );
      } catch (error) {
        if (!(error instanceof UnverifiedToken || isStoreFailure(error))) throw error;
        await this.#backOff(error, tries);
      }
    }
  }

  /** Waits before a repetition. Rejects with the error if none is left, or if the command was stopped. */
  async #backOff(error: Error, tries: number, askedMs = 0): Promise<void> {
    if (tries === BACKOFFS_MS.length) throw error;
    const { signal } = this.#limits;
    await sleep(Math.max(BACKOFFS_MS[tries]!, askedMs), undefined, { signal }).catch(() =>
      Promise.reject(error),
    );
  }

  async #send(
    credentials: Credentials,
    method: string,
    url: string,
    stallMs: number,
    body?: Uint8Array,
  ): Promise<Buffer | Failure> {
    const { signal } = this.#limits;
    // The server checks the content against this header. Buckets with Object Lock require it.
    const headers =
      body === undefined ? {} : { 'content-md5': createHash('md5').update(body).digest('base64') };
    const signed = await new AwsV4Signer({
      ...credentials,
      region: this.#region,
      service: 's3',
      method,
      url,
      headers,
    }).sign();
    const ended = new AbortController();
    const limitMs = stallMs + (body?.length ?? 0) / UPLOAD_BYTES_PER_MS;
    try {
      return await limited('complete the request', limitMs, signal, async (progress) => {
        const response = await fetch(signed.url, {
          method,
          headers: signed.headers,
          body: body ?? null,
          redirect: 'manual',
          signal: ended.signal,
        });
        const chunks: Uint8Array[] = [];
        for await (const chunk of response.body ?? []) {
          chunks.push(chunk);
          progress();
        }
        const content = Buffer.concat(chunks);
        return (await failureOf(method, response, content)) ?? content;
      });
    } catch (error) {
      ended.abort();
      const { message, cause } = error as Error & { cause?: NodeJS.ErrnoException };
      return { status: 0, code: '', headers: new Headers(), text: cause?.message || cause?.code || message };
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
  const host = `s3.${region}.amazonaws.com${region.startsWith('cn-') ? '.cn' : ''}`;
  // The wildcard of the certificate does not cover a name with dots.
  return bucket.includes('.') ? `https://${host}/${bucket}` : `https://${bucket}.${host}`;
}
