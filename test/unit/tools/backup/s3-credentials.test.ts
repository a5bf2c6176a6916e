/** Goal: temporary credentials are fetched, cached and renewed. One server on loopback stands for S3, STS and the container's agent. */
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { S3Store } from '../../../../src/tools/backup/s3-store.js';

const HOUR = 3_600_000;

describe.each(['web identity', 'container'])('credentials of a %s', (kind) => {
  /** The key and the session token repeat the token in the file. Each object contains those of its request. */
  async function prepare() {
    const folder = mkdtempSync(join(tmpdir(), 'gearmesh-aws-'));
    const file = join(folder, 'token');
    const seen = { issued: 0, expired: '', failures: 0, code: '' };
    const server = createServer(async (request, response) => {
      const { authorization = '', 'x-amz-security-token': session } = request.headers;
      const token = new URLSearchParams(await text(request)).get('WebIdentityToken') ?? authorization;
      if (request.url!.startsWith('/bucket/')) {
        if (session === seen.expired)
          return response.writeHead(400).end('<Error><Code>ExpiredToken</Code></Error>');
        return response.end(`${/Credential=(\w+)/.exec(authorization)![1]} ${session}`);
      }
      if (seen.failures-- > 0) {
        const body = seen.code && `<ErrorResponse><Error><Code>${seen.code}</Code></Error></ErrorResponse>`;
        return response.writeHead(seen.code ? 400 : 503).end(body);
      }
      if (token === 'wrong')
        return response
          .writeHead(403)
          .end('<ErrorResponse><Error><Code>AccessDenied</Code></Error></ErrorResponse>');
      seen.issued++;
      const fields = {
        AccessKeyId: token,
        SecretAccessKey: 'secret',
        Expiration: new Date(Date.now() + HOUR).toISOString(),
      };
      if (request.method === 'GET') return response.end(JSON.stringify({ ...fields, Token: token }));
      const tag = (name: string, content: string): string => `<${name}>${content}</${name}>`;
      const credentials = Object.entries({ ...fields, SessionToken: token }).map((field) => tag(...field));
      const action = 'AssumeRoleWithWebIdentity';
      return response.end(
        tag(`${action}Response`, tag(`${action}Result`, tag('Credentials', credentials.join('')))),
      );
    });
    await once(server.listen(0, '127.0.0.1'), 'listening');
    // The providers must not use the settings of this machine.
    for (const name of ['AWS_CONFIG_FILE', 'AWS_SHARED_CREDENTIALS_FILE'])
      vi.stubEnv(name, join(folder, 'none'));
    vi.stubEnv('AWS_EC2_METADATA_DISABLED', 'true');
    onTestFinished(() => {
      vi.unstubAllEnvs().useRealTimers();
      server.close().closeAllConnections();
      rmSync(folder, { recursive: true });
    });
    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
    const store = new S3Store('s3://bucket', {
      AWS_ENDPOINT_URL: url,
      ...(kind === 'container'
        ? { AWS_CONTAINER_CREDENTIALS_FULL_URI: `${url}/agent`, AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE: file }
        : { AWS_WEB_IDENTITY_TOKEN_FILE: file, AWS_ROLE_ARN: 'arn:aws:iam::123456789012:role/backup' }),
    });
    const getWith = async (token: string): Promise<string> => {
      writeFileSync(file, token);
      return String(await store.get('a'));
    };
    return { seen, getWith };
  }

  it('are renewed with the present token before they expire, and when S3 rejects them', async () => {
    const { seen, getWith } = await prepare();
    expect([await getWith('one'), await getWith('two'), seen.issued]).toEqual(['one one', 'one one', 1]);
    vi.useFakeTimers({ toFake: ['Date'], now: Date.now() + HOUR - 10_000 });
    expect(await getWith('two')).toBe('two two');
    seen.expired = 'two';
    expect([await getWith('three'), seen.issued]).toEqual(['three three', 3]);
  });

  // The client of STS tries three times by itself.
  const failures = kind === 'container' ? 1 : 3;

  it('are requested again after a temporary error', async () => {
    const { seen, getWith } = await prepare();
    seen.failures = failures;
    expect(await getWith('one')).toBe('one one');
  });

  it.each(['InvalidIdentityToken', 'IDPCommunicationError'])('are requested again after %s', async (code) => {
    const { seen, getWith } = await prepare();
    Object.assign(seen, { failures: 1, code });
    expect(await getWith('one')).toBe('one one');
  });

  it('are replaced after their renewal has failed and they have expired', async () => {
    const { seen, getWith } = await prepare();
    await getWith('one');
    vi.useFakeTimers({ toFake: ['Date'], now: Date.now() + HOUR });
    Object.assign(seen, { expired: 'one', failures });
    expect(await getWith('two')).toBe('two two');
  });

  it('report a refusal with their variable', async () => {
    await expect((await prepare()).getWith('wrong')).rejects.toMatchObject({
      code: 'DENIED',
      message: expect.stringContaining('cannot get credentials with AWS_'),
    });
  });
});
