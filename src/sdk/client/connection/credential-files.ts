/**
 * Reads tokens and certificates from files, for the SDK and the command line. The functions throw TypeError if a file is unusable
 * now. They return functions that read the files again.
 */
import { createPrivateKey, X509Certificate } from 'node:crypto';
import { statSync } from 'node:fs';
// Deno and some releases of Bun have no `getSystemErrorMap`, and would reject a named import.
import * as util from 'node:util';
import type { TlsOptions } from '../../../shared/model/security-options.js';

export interface GivenFile {
  /** Flag or variable that names the file. */
  readonly source: string;
  readonly path: string;
  readonly read: (path: string) => string;
}

/** An API token, a JWT, an administrator token or PEM text. */
const SECRET = /^\s*(gm_[0-9a-f]{16}_|eyJ|[\w+=-]{32,}\s*$)|-----BEGIN/;

/** Returns why a file operation failed, e.g. "permission denied". */
export function fileProblem(error: unknown): string {
  const { errno = 0, message } = error as NodeJS.ErrnoException;
  return util.getSystemErrorMap?.().get(errno)?.[1] ?? message;
}

/** Describes a failed read. Omits a path that looks like a secret. */
export function unreadable(path: string, error: unknown): string {
  return SECRET.test(path)
    ? 'expected the path of a readable file; the value is not shown because it may be a secret'
    : `cannot read "${path}": ${fileProblem(error)}`;
}

export function tokenInText(text: string, source: string): () => string {
  return rereading([], () => firstToken(text, source));
}

export function tokenInFile(file: GivenFile): () => string {
  return rereading([file], () => firstToken(textOf(file), `${file.source}: "${file.path}"`));
}

/** Returns undefined without any file. The path `system` of `ca` stands for the CAs that Node.js trusts. */
export function tlsInFiles(
  ca: GivenFile | null,
  cert: GivenFile | null,
  key: GivenFile | null,
): (() => TlsOptions) | undefined {
  if (ca === null && cert === null) return undefined;
  const caFile = ca?.path === 'system' ? null : ca;
  return rereading([caFile, cert, key], () => ({
    ...(caFile === null ? {} : { ca: readCertificate(caFile).text }),
    ...(cert === null || key === null ? {} : readPair(cert, key)),
  }));
}

function textOf({ source, path, read }: GivenFile): string {
  try {
    return read(path);
  } catch (error) {
    throw new TypeError(`${source}: ${unreadable(path, error)}`);
  }
}

function firstToken(text: string, where: string): string {
  const lines = text.split('\n').map((line) => line.trim());
  const token = lines.find((line) => line !== '' && !line.startsWith('#'));
  if (token === undefined) throw new TypeError(`${where} contains no token`);
  if (/^[!-~]+$/.test(token)) return token;
  throw new TypeError(
    `${where} does not begin with a token: expected a line of ASCII characters without spaces`,
  );
}

function readPair(certFile: GivenFile, keyFile: GivenFile): TlsOptions {
  const cert = readCertificate(certFile);
  const key = readPem(keyFile, 'unencrypted private key', createPrivateKey);
  if (cert.parsed.checkPrivateKey(key.parsed)) return { cert: cert.text, key: key.text };
  throw new TypeError(
    `${keyFile.source}: "${keyFile.path}" is not the key of the certificate "${certFile.path}"`,
  );
}

interface Pem<T> {
  readonly text: string;
  readonly parsed: T;
}

function readCertificate(file: GivenFile): Pem<X509Certificate> {
  return readPem(file, 'certificate', (text) => new X509Certificate(text));
}

function readPem<T>(file: GivenFile, expected: string, parse: (text: string) => T): Pem<T> {
  const { source, path } = file;
  const text = textOf(file).replace(/^[ \t]+|[ \t]+$/gm, '');
  try {
    return { text, parsed: parse(text) };
  } catch {
    throw new TypeError(`${source}: "${path}" contains no ${expected} in PEM format`);
  }
}

/** Reads a value now, and returns a function that reads it again. If that fails, the function returns the last valid value. */
function rereading<T>(files: readonly (GivenFile | null)[], read: () => T): () => T {
  let value = read();
  return () => {
    try {
      // A pipe can be read only once.
      if (files.every((file) => file === null || statSync(file.path).isFile())) value = read();
    } catch {
      // A renewal has written only a part of the files.
    }
    return value;
  };
}
