/** Applies the parameters of libpq for TLS and authentication to the driver. */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ConnectionOptions, SecureVersion } from 'node:tls';
import type pg from 'pg';
import type { Parameters } from './url.js';

/** Returns the options of TLS; false for none. Throws Error if a file cannot be read. Only the default files may be missing. */
export function tlsOptions(parameters: Parameters): ConnectionOptions | false {
  const { sslmode: mode, sslrootcert, sslcertmode } = parameters;
  if (mode === 'disable') return false;
  const read = (name: string, standard: string): Buffer | undefined => {
    const path = parameters[name] ?? join(process.env.HOME ?? '/', '.postgresql', standard);
    return parameters[name] !== undefined || existsSync(path) ? readFileSync(path) : undefined;
  };
  // libpq checks less for "allow".
  const checksName = mode === 'verify-full' || mode === 'allow';
  const ca = sslrootcert === 'system' ? undefined : read('sslrootcert', 'root.crt');
  const crl = read('sslcrl', 'root.crl');
  const rejectUnauthorized = checksName || ca !== undefined;
  if (!rejectUnauthorized && (mode === 'verify-ca' || (crl && parameters.sslcrl !== undefined)))
    throw new Error(`${mode === 'verify-ca' ? 'sslmode=verify-ca' : 'sslcrl'} needs sslrootcert`);
  const cert = sslcertmode === 'disable' ? undefined : read('sslcert', 'postgresql.crt');
  return {
    ca,
    crl,
    rejectUnauthorized,
    minVersion: parameters.ssl_min_protocol_version as SecureVersion | undefined,
    maxVersion: parameters.ssl_max_protocol_version as SecureVersion | undefined,
    ...(cert && { cert, key: read('sslkey', 'postgresql.key'), passphrase: parameters.sslpassword }),
    ...(!checksName && { checkServerIdentity: () => undefined }),
  };
}

/** True if plain text may follow this failure of a connection with TLS. A rejected certificate never allows that. */
export function allowsPlainText({ sslmode, sslnegotiation }: Parameters, error: unknown): boolean {
  const { code = '', message } = error as NodeJS.ErrnoException;
  if ((sslmode !== 'prefer' && sslmode !== 'allow') || sslnegotiation === 'direct') return false;
  // 28000: pg_hba.conf has no entry for the encrypted connection.
  return /^(28000|EPROTO|ERR_SSL_)/.test(code) || message.includes('does not support SSL');
}

/** Fails the connection, before a password is sent, if the server does not meet `require_auth` or `channel_binding`. */
export function guardAuthentication({ connection }: pg.Client, parameters: Parameters): void {
  const { require_auth: methods = '!', channel_binding: binding } = parameters;
  let isComplete = false;
  const check = (method: string, canBind = false): void => {
    const isAllowed = methods.replaceAll('!', '').split(',').includes(method) !== methods.startsWith('!');
    if (isAllowed && (canBind || binding !== 'require')) return;
    const problem = isAllowed
      ? 'channel_binding=require: the server does not offer channel binding'
      : `require_auth does not allow the method of the server: ${method}`;
    connection.stream.destroy();
    connection.emit('error', new Error(problem));
  };
  // These listeners run before those of the driver, which adds its own in `connect`.
  connection
    .on('authenticationCleartextPassword', () => check('password'))
    .on('authenticationMD5Password', () => check('md5'))
    .on('authenticationSASL', ({ mechanisms }: { mechanisms: string[] }) =>
      check('scram-sha-256', mechanisms.includes('SCRAM-SHA-256-PLUS') && 'encrypted' in connection.stream),
    )
    .once('readyForQuery', () => isComplete || check('none'));
  for (const last of ['CleartextPassword', 'MD5Password', 'SASLFinal'])
    connection.on(`authentication${last}`, () => {
      isComplete = true;
    });
}
