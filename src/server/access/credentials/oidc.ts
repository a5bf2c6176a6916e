import type { JwtVerifier } from '../types.js';
import { openKeySource } from './key-source.js';
import type { OidcOptions } from './oidc-options.js';

/** Creates the verifier for the JWTs of one issuer. Rejects if a setting or a file cannot be used. Does not wait for the issuer. */
export async function openOidc(options: OidcOptions): Promise<JwtVerifier & { close(): void }> {
  const source = await openKeySource(options);
  // Only nodes with an issuer load the package `jose`.
  const { OidcVerifier } = await import('./oidc-verifier.js');
  return new OidcVerifier(options, source);
}
