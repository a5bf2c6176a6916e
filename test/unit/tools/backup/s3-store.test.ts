import { once } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import fc from 'fast-check';
import { expect, it, onTestFinished } from 'vitest';
import { Archive } from '../../../../src/tools/backup/archive.js';
import { readListing, redirectOf } from '../../../../src/tools/backup/s3-answers.js';
import { bucketUrl, S3Store } from '../../../../src/tools/backup/s3-store.js';
import type { StoreLimits } from '../../../../src/tools/backup/store.js';
import { seeds } from '../../../support/tier.js';

const KEYS = { AWS_ACCESS_KEY_ID: 'id', AWS_SECRET_ACCESS_KEY: 'secret' };
const escaped = (text: string): string =>
  text.replaceAll('&', '&amp;').replace(/[<>"]/g, (char) => `&#${char.charCodeAt(0)};`);

function listing(keys: readonly string[], next: string | null): string {
  const contents = keys.map(
    (key, i) =>
      `<Contents><Key>${escaped(key)}</Key><LastModified>1970-01-01T00:00:01Z</LastModified><Size>${i}</Size></Contents>`,
  );
  const token = next === null ? '' : `<NextContinuationToken>${escaped(next)}</NextContinuationToken>`;
  return `<ListBucketResult><IsTruncated>${next !== null}</IsTruncated>${contents.join('')}${token}</ListBucketResult>`;
}

type Answer = (response: ServerResponse) => void;
const error =
  (status: number, code: string): Answer =>
  (response) =>
    response.writeHead(status).end(`<Error><Code>${code}</Code></Error>`);
const ok =
  (body = ''): Answer =>
  (response) =>
    response.end(body);

/** Returns a store whose server on loopback gives these answers in turn. */
const storeWith = (...answers: Answer[]) => limitedStore({}, ...answers);

async function limitedStore(
  limits: StoreLimits,
  ...answers: Answer[]
): Promise<{ store: S3Store; requests: IncomingMessage[] }> {
  const requests: IncomingMessage[] = [];
  const server = createServer((request, response) => {
    requests.push(request.resume().on('end', () => answers.shift()!(response)));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  const AWS_ENDPOINT_URL = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return {
    store: new S3Store(
      's3://bucket/a/b/',
      { ...KEYS, AWS_SESSION_TOKEN: 'session', AWS_ENDPOINT_URL },
      limits,
    ),
    requests,
  };
}

it('repeats a request after a broken connection and a temporary error, and signs the session token', async () => {
  const { store, requests } = await storeWith((response) => response.destroy(), error(503, 'SlowDown'), ok());
  await store.put('log/1', Buffer.from('x'));
  expect(requests.map(({ url }) => url)).toEqual(Array(3).fill('/bucket/a/b/log/1'));
  expect(requests[2]!.headers.authorization).toMatch(
    /SignedHeaders=content-md5;host;.*x-amz-security-token,/,
  );
});

it('tells a missing object from a missing bucket, a refusal and a redirect', async () => {
  const redirect: Answer = (response) => response.writeHead(307, { location: '/elsewhere' }).end();
  const { store, requests } = await storeWith(
    error(404, 'NoSuchKey'),
    error(404, 'NoSuchBucket'),
    error(403, 'AccessDenied'),
    redirect,
  );
  expect(await store.get('a')).toBeNull();
  await expect(store.get('a')).rejects.toThrow(/GET s3:\/\/bucket\/a\/b\/a failed at .*: 404 NoSuchBucket$/);
  await expect(store.get('a')).rejects.toMatchObject({ code: 'DENIED' });
  await expect(store.get('a')).rejects.toThrow(/: 307$/);
  expect(requests).toHaveLength(4);
});

it.each([
  [409, 'OperationAborted'],
  [400, 'BadDigest'],
  [200, 'InternalError'],
  [307, 'TemporaryRedirect'],
])('repeats a write after %i %s', async (status, code) => {
  const { store, requests } = await storeWith(
    (response) => error(status, code)(response.setHeader('location', '/moved')),
    ok(),
  );
  await store.put('a', Buffer.of(1));
  expect(requests[1]!.url).toBe(status === 307 ? '/moved' : '/bucket/a/b/a');
});

it('accepts no redirect to another host, or away from TLS', () => {
  const to = (location: string) =>
    redirectOf(
      { status: 307, code: 'TemporaryRedirect', text: '', headers: new Headers({ location }) },
      'https://a.test/x',
    );
  expect(['https://b.test/', 'http://a.test/', '/y'].map(to)).toEqual([null, null, 'https://a.test/y']);
});

it.each([
  [403, 'InvalidObjectState', 'DAMAGED', 'archived'],
  [403, 'AccessDenied', 'DAMAGED', 'permissions'],
  [400, 'KMS.DisabledException', 'DAMAGED', 'permissions'],
  [400, 'ExpiredToken', 'DENIED', 'AWS_'],
  [403, 'RequestTimeTooSkewed', 'STORE_FAILED', 'clock'],
  [301, 'PermanentRedirect', 'STORE_FAILED', 'AWS_REGION'],
])('reports %i %s for a file of a backup as %s', async (status, answer, code, hint) => {
  const empty = ok(listing([], null));
  const { store } = await storeWith(error(404, 'NoSuchKey'), empty, empty, ok(), error(status, answer));
  const archive = await Archive.claim({ store, key: null }, { id: 'id', name: 'test' });
  await expect(archive.read('log/1')).rejects.toMatchObject({ code, hint: expect.stringContaining(hint) });
});

it('gives a slow store more time with each repetition', async () => {
  const slow: Answer = (response) => void setTimeout(() => response.end('whole'), 750);
  const { store } = await limitedStore({ stallMs: 500 }, ...Array(5).fill(slow));
  expect(String(await store.get('a'))).toBe('whole');
});

it('repeats a request whose response stalls, and gives up a stalled request when it is stopped', async () => {
  const stalls: Answer = (response) => response.write('half');
  const { store } = await limitedStore({ stallMs: 1_000 }, stalls, ...Array(4).fill(ok('whole')));
  expect(String(await store.get('a'))).toBe('whole');
  const stop = new AbortController();
  const stopped = await limitedStore({ signal: stop.signal, stallMs: 2 ** 30 }, () => stop.abort());
  await expect(stopped.store.put('a', Buffer.of())).rejects.toThrow('the command was stopped');
});

it('lists all pages, and does not take a page of a web server for an empty list', async () => {
  const { store, requests } = await storeWith(
    ok(listing(['a/b/log/1'], 'x+/=')),
    ok(listing(['a/b/log/2'], null)),
    ok('<html/>'),
  );
  expect((await store.list('log/')).map(({ name }) => name)).toEqual(['log/1', 'log/2']);
  expect(requests[1]!.url).toBe('/bucket/?list-type=2&prefix=a%2Fb%2Flog%2F&continuation-token=x%2B%2F%3D');
  await expect(store.list('log/')).rejects.toThrow('invalid list of objects');
});

it.each(seeds(1, 5))('reads any complete listing, and no shortened one (seed %i)', async (seed) => {
  const text = fc.string({ minLength: 1 });
  const holds = fc.asyncProperty(fc.array(text), fc.option(text), fc.nat(), async (keys, next, cut) => {
    const xml = listing(keys, next);
    expect(await readListing(xml)).toEqual({
      files: keys.map((name, bytes) => ({ name, bytes, modified: 1_000 })),
      next,
    });
    expect(await readListing(xml.slice(0, cut % xml.length))).toBeNull();
  });
  await fc.assert(holds, { seed });
});

it('reads a listing with a byte order mark, line breaks, attributes and CDATA', async () => {
  const xml = `\uFEFF<?xml version="1.0"?>
    <ListBucketResult xmlns="http://s3.amazonaws.com/doc/2006-03-01/">
      <IsTruncated xmlns="">true</IsTruncated>
      <NextContinuationToken>007</NextContinuationToken>
      <Contents>
        <Key><![CDATA[a<b]]></Key><Size>2</Size><LastModified>1970-01-01T00:00:01Z</LastModified>
        <StorageClass>GLACIER</StorageClass>
      </Contents>
    </ListBucketResult>`;
  const files = [{ name: 'a<b', bytes: 2, modified: 1_000, storageClass: 'GLACIER' }];
  expect(await readListing(xml)).toEqual({ files, next: '007' });
});

it.each([
  ['<ErrorResponse><Error><Code>No</Code><Message>a & b</Message></Error></ErrorResponse>', '400 No a & b'],
  ['<html><body><hr>proxy</body></html>', '400'],
  ['', '400'],
])('reports the error document "%s" as "%s"', async (body, text) => {
  const { store } = await storeWith((response) => response.writeHead(400).end(body));
  await expect(store.get('a')).rejects.toThrow(new RegExp(`: ${text}$`));
});

it('derives the address of a bucket at Amazon from the region', () => {
  expect(bucketUrl('jobs', undefined, 'eu-west-1')).toBe('https://jobs.s3.eu-west-1.amazonaws.com');
  expect(bucketUrl('my.jobs', undefined, 'eu-west-1')).toBe('https://s3.eu-west-1.amazonaws.com/my.jobs');
});

it.each([
  ['s3://', KEYS, 'expected s3://BUCKET/PREFIX'],
  ['s3://bucket/../other', KEYS, 'expected s3://BUCKET/PREFIX'],
  ['s3://bucket', {}, 'needs AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY'],
  ['s3://bucket', { AWS_WEB_IDENTITY_TOKEN_FILE: 'token' }, 'also needs AWS_ROLE_ARN'],
  ['s3://bucket', KEYS, 'needs AWS_REGION'],
  ['s3://bucket', { ...KEYS, AWS_REGION: 'a/b' }, 'AWS_REGION contains invalid characters'],
  ['s3://bucket', { ...KEYS, AWS_ENDPOINT_URL: 'localhost:9000' }, 'AWS_ENDPOINT_URL: expected a URL'],
])('rejects %s with %j before any request', (location, environment, message) => {
  expect(() => new S3Store(location, environment)).toThrow(message);
});
