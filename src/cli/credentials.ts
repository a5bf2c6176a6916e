import { createPrivateKey, X509Certificate } from 'node:crypto';
import { statSync } from 'node:fs';
import { Option } from 'commander';
import type { Flags } from '../base/command-line.js';
import type { ClientOptions, TlsOptions } from '../client/index.js';
import { CliError } from './cli-error.js';
import type { CliCommand } from './command.js';
import type { CliContext } from './context.js';
import { readTextFile } from './text-file.js';

type Environment = CliContext['environment'];

/** No flag contains a secret, because other users of a machine can read command lines. */
export interface CredentialFlags {
  readonly tlsCa?: string;
  readonly tlsCert?: string;
  readonly tlsKey?: string;
  readonly tokenFile?: string;
}

export type Credentials = Pick<ClientOptions, 'tls' | 'token'>;

const FILES = {
  tlsCa: {
    flag: '--tls-ca',
    variable: 'GEARMESH_TLS_CA',
    help: 'Connect with TLS and trust the CAs in this file (PEM). "system": the CAs that Node.js trusts.',
  },
  tlsCert: {
    flag: '--tls-cert',
    variable: 'GEARMESH_CLIENT_CERT',
    help: 'Connect with TLS and authenticate with this client certificate (PEM).',
  },
  tlsKey: {
    flag: '--tls-key',
    variable: 'GEARMESH_CLIENT_KEY',
    help: 'Private key of --tls-cert (PEM, not encrypted).',
  },
  tokenFile: {
    flag: '--token-file',
    variable: 'GEARMESH_TOKEN_FILE',
    help: 'Authenticate with the first token in this file.',
  },
} as const satisfies Record<keyof CredentialFlags, object>;

const TOKEN_VARIABLE = 'GEARMESH_TOKEN';
const IDENTITY_VARIABLES = [
  TOKEN_VARIABLE,
  FILES.tokenFile.variable,
  FILES.tlsCert.variable,
  FILES.tlsKey.variable,
];

export function addCredentialFlags(command: CliCommand): CliCommand {
  for (const file of Object.values(FILES)) {
    const fallback =
      file === FILES.tokenFile ? `the token in ${TOKEN_VARIABLE}, or ${file.variable}` : file.variable;
    const option = new Option(`${file.flag} <FILE>`, `${file.help} Default: ${fallback}.`);
    command.addOption(option.helpGroup('TLS and credentials:'));
  }
  return command;
}

/** Returns the given flags by their names on the command line. */
export function credentialFlags(flags: CredentialFlags): Flags {
  return Object.fromEntries(
    Object.entries(FILES).map(([key, { flag }]) => [flag.slice(2), flags[key as keyof CredentialFlags]]),
  );
}

/** Returns the names of the variables for TLS and credentials that have a value. */
export function credentialVariablesIn(environment: Environment): string[] {
  return [FILES.tlsCa.variable, ...IDENTITY_VARIABLES].filter((name) => environment[name]);
}

/** Returns the environment for a child process that must not inherit the identity of this one. */
export function withoutIdentity(environment: Environment): Environment {
  return Object.fromEntries(
    Object.entries(environment).filter(([name]) => !IDENTITY_VARIABLES.includes(name)),
  );
}

interface GivenFile {
  /** Flag or variable that names the file. */
  readonly source: string;
  readonly path: string;
}

/** An empty variable counts as unset. An empty flag does not: the command would silently use another identity. */
function givenFile(
  environment: Environment,
  flags: CredentialFlags,
  key: keyof CredentialFlags,
): GivenFile | null {
  const { flag, variable } = FILES[key];
  const path = flags[key] ?? (environment[variable] || undefined);
  return path === undefined ? null : { source: flags[key] === undefined ? variable : flag, path };
}

/** Returns the options of the SDK. Throws CliError if a file is unusable now. The SDK reads the files again when it connects. */
export function credentialsOf(environment: Environment, flags: CredentialFlags): Credentials {
  return { tls: tlsOf(environment, flags), token: tokenOf(environment, flags) };
}

function tokenOf(environment: Environment, flags: CredentialFlags): Credentials['token'] {
  if (flags.tokenFile === undefined) {
    // Nodes prefer a token to a certificate, so a token from the environment would override the flag.
    if (flags.tlsCert !== undefined) return undefined;
    const text = environment[TOKEN_VARIABLE];
    if (text) return rereading([], () => firstToken(text, TOKEN_VARIABLE));
  }
  const file = givenFile(environment, flags, 'tokenFile');
  if (file === null) return undefined;
  return rereading([file], () =>
    firstToken(readTextFile(file.source, file.path), `${file.source}: "${file.path}"`),
  );
}

function firstToken(text: string, where: string): string {
  const lines = text.split('\n').map((line) => line.trim());
  const token = lines.find((line) => line !== '' && !line.startsWith('#'));
  if (token === undefined) throw new CliError('USAGE', `${where} contains no token`);
  if (/^[!-~]+$/.test(token)) return token;
  throw new CliError(
    'USAGE',
    `${where} does not begin with a token: expected a line of ASCII characters without spaces`,
  );
}

function tlsOf(environment: Environment, flags: CredentialFlags): Credentials['tls'] {
  const ca = givenFile(environment, flags, 'tlsCa');
  const cert = givenFile(environment, flags, 'tlsCert');
  const key = givenFile(environment, flags, 'tlsKey');
  const half = cert ?? key;
  if (half !== null && (cert === null || key === null)) {
    const { flag, variable } = cert === null ? FILES.tlsCert : FILES.tlsKey;
    throw new CliError('USAGE', `${half.source} requires ${flag} or ${variable}`);
  }
  if (ca === null && cert === null) return undefined;
  const caFile = ca?.path === 'system' ? null : ca;
  return rereading(
    [caFile, cert, key],
    (): TlsOptions => ({
      ...(caFile === null ? {} : { ca: readCertificate(caFile).text }),
      ...(cert === null || key === null ? {} : readPair(cert, key)),
    }),
  );
}

function readPair(certFile: GivenFile, keyFile: GivenFile): TlsOptions {
  const cert = readCertificate(certFile);
  const key = readPem(keyFile, 'unencrypted private key', createPrivateKey);
  if (cert.parsed.checkPrivateKey(key.parsed)) return { cert: cert.text, key: key.text };
  throw new CliError(
    'USAGE',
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

function readPem<T>({ source, path }: GivenFile, expected: string, parse: (text: string) => T): Pem<T> {
  const text = readTextFile(source, path).replace(/^[ \t]+|[ \t]+$/gm, '');
  try {
    return { text, parsed: parse(text) };
  } catch {
    throw new CliError('USAGE', `${source}: "${path}" contains no ${expected} in PEM format`);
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
