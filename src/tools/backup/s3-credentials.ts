import { BackupError } from './errors.js';

export interface Credentials {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string;
  /** Present if the source renews the credentials. */
  readonly expiration?: Date;
}

/** Returns cached credentials, and renews them before they expire or on request. */
export type CredentialSource = (options: { readonly forceRefresh: boolean }) => Promise<Credentials>;

/** STS also rejects a valid token while it cannot reach the issuer of that token, so the request is worth repeating. */
export class UnverifiedToken extends BackupError {}

type Provider = () => Promise<Credentials>;

/** Returns a variable of the environment, unless it is empty. Throws BackupError if it does not have the form. */
export type Variables = (name: string, form?: RegExp) => string | undefined;

const TIMEOUT_MS = 5_000;
const ANY = /./;

/** Selects the first source that the environment configures, in the order of AWS's SDKs: keys, web identity, container. */
export function credentialSource(location: string, variable: Variables, region: string): CredentialSource {
  const required = (name: string, other: string, form?: RegExp): string => {
    const value = variable(name, form);
    if (value !== undefined) return value;
    throw new BackupError('INVALID', `${other} is set, so ${location} also needs ${name}`);
  };
  const accessKeyId = variable('AWS_ACCESS_KEY_ID');
  if (accessKeyId !== undefined) {
    const secretAccessKey = required('AWS_SECRET_ACCESS_KEY', 'AWS_ACCESS_KEY_ID', ANY);
    const sessionToken = variable('AWS_SESSION_TOKEN');
    return async () => ({
      accessKeyId,
      secretAccessKey,
      ...(sessionToken !== undefined && { sessionToken }),
    });
  }
  const webIdentityTokenFile = variable('AWS_WEB_IDENTITY_TOKEN_FILE', ANY);
  if (webIdentityTokenFile !== undefined) {
    const roleArn = required('AWS_ROLE_ARN', 'AWS_WEB_IDENTITY_TOKEN_FILE');
    const endpoint = variable('AWS_ENDPOINT_URL_STS') ?? variable('AWS_ENDPOINT_URL');
    return loaded('AWS_WEB_IDENTITY_TOKEN_FILE', async () => {
      // The warning concerns later versions of the package than the bundled one.
      process.env.AWS_SDK_JS_NODE_VERSION_SUPPORT_WARNING_DISABLED = 'true';
      const { fromTokenFile } = await import('@aws-sdk/credential-provider-web-identity');
      return fromTokenFile({
        webIdentityTokenFile,
        roleArn,
        roleSessionName: variable('AWS_ROLE_SESSION_NAME') ?? 'gearmesh-backup',
        clientConfig: {
          // Without these two values, the client may ask the instance metadata service for its region.
          region,
          defaultsMode: 'standard',
          ...(endpoint !== undefined && { endpoint }),
          requestHandler: { requestTimeout: TIMEOUT_MS, throwOnRequestTimeout: true },
        },
      });
    });
  }
  const relative = variable('AWS_CONTAINER_CREDENTIALS_RELATIVE_URI', /^\/[!-~]*$/);
  const full = variable('AWS_CONTAINER_CREDENTIALS_FULL_URI');
  if (relative !== undefined || full !== undefined) {
    return loaded(`AWS_CONTAINER_CREDENTIALS_${relative ? 'RELATIVE' : 'FULL'}_URI`, async () => {
      const { fromHttp } = await import('@aws-sdk/credential-provider-http');
      // The provider would replace an undefined value by that of `process.env`.
      return fromHttp({
        awsContainerCredentialsRelativeUri: relative ?? '',
        awsContainerCredentialsFullUri: full ?? '',
        awsContainerAuthorizationToken: variable('AWS_CONTAINER_AUTHORIZATION_TOKEN', ANY) ?? '',
        awsContainerAuthorizationTokenFile: variable('AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE', ANY) ?? '',
        timeout: TIMEOUT_MS,
        maxRetries: 0,
      });
    });
  }
  throw new BackupError(
    'INVALID',
    `${location} needs AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, a web identity, or container credentials`,
    'see docs/operating/backups.md#s3',
  );
}

/** Loads a provider at its first use, and converts its errors. `name`: the variable that has selected it. */
function loaded(name: string, load: () => Promise<Provider>): CredentialSource {
  let loading: Promise<Provider> | undefined;
  return async ({ forceRefresh }) => {
    // After a failed renewal, a provider pauses and returns its expired credentials. A new one asks again, and reports errors.
    if (forceRefresh) loading = undefined;
    loading ??= load().catch((error: Error) => {
      throw new BackupError('INVALID', `${name}: ${error.message}`);
    });
    return (await loading)().catch((error: Error) => {
      const message = `cannot get credentials with ${name}: ${error.message || error.name}`;
      if (error.name.startsWith('InvalidIdentityToken')) throw new UnverifiedToken('DENIED', message);
      const isRefusal =
        /^(AccessDenied|IDPRejectedClaim)/.test(error.name) || /status: 40[13]$/.test(error.message);
      throw new BackupError(isRefusal ? 'DENIED' : 'STORE_FAILED', message);
    });
  };
}
