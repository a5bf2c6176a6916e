import { Option } from 'commander';
import {
  type GivenFile,
  tlsInFiles,
  tokenInFile,
  tokenInText,
} from '../../../sdk/client/connection/credential-files.js';
import type { ClientOptions } from '../../../sdk/client/index.js';
import type { Flags } from '../../../shared/base/text/command-line.js';
import { CliError } from '../cli-error.js';
import type { CliCommand } from '../command.js';
import type { CliContext } from '../context.js';
import { readCredentials } from '../text-file.js';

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

/** An empty variable counts as unset. An empty flag does not: the command would silently use another identity. */
function givenFile(
  environment: Environment,
  flags: CredentialFlags,
  key: keyof CredentialFlags,
): GivenFile | null {
  const { flag, variable } = FILES[key];
  const path = flags[key] ?? (environment[variable] || undefined);
  return path === undefined
    ? null
    : { source: flags[key] === undefined ? variable : flag, path, read: readCredentials };
}

/** Returns the options of the SDK. Throws CliError if a file is unusable now. The SDK reads the files again when it connects. */
export function credentialsOf(environment: Environment, flags: CredentialFlags): Credentials {
  try {
    return { tls: tlsOf(environment, flags), token: tokenOf(environment, flags) };
  } catch (error) {
    throw error instanceof TypeError ? new CliError('USAGE', error.message) : error;
  }
}

function tokenOf(environment: Environment, flags: CredentialFlags): Credentials['token'] {
  if (flags.tokenFile === undefined) {
    // Nodes prefer a token to a certificate, so a token from the environment would override the flag.
    if (flags.tlsCert !== undefined) return undefined;
    const text = environment[TOKEN_VARIABLE];
    if (text) return tokenInText(text, TOKEN_VARIABLE);
  }
  const file = givenFile(environment, flags, 'tokenFile');
  return file === null ? undefined : tokenInFile(file);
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
  return tlsInFiles(ca, cert, key);
}
