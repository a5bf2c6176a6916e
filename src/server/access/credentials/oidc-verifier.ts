import { GearmeshError } from '../../../cluster/state/errors.js';
import type { Identity, JwtVerifier } from '../types.js';
import { digestOf } from './bearer-token.js';
import { IdentityCache } from './identity-cache.js';
import { IssuerKeys } from './issuer-keys.js';
import { checkClaims, checkExpiry, checkSignature, invalidJwt } from './jwt-checks.js';
import type { KeySource } from './key-source.js';
import type { OidcOptions } from './oidc-options.js';
import { problemLog } from './problem-log.js';
import { quote } from './quote.js';
import { Slots } from './slots.js';

const TOKEN_LENGTH_MAX = 16_384;
const VERIFICATIONS_MAX = 16;
const WAITING_MAX = 1_024;
const CACHED_PRINCIPALS_MAX = 20_000;

/** Verifies the JWTs of one issuer, each of them once. */
export class OidcVerifier implements JwtVerifier {
  readonly #options: OidcOptions;
  readonly #keys: IssuerKeys;
  readonly #cache = new IdentityCache(CACHED_PRINCIPALS_MAX);
  /** Verifications in progress, by the digest of their token. */
  readonly #pending = new Map<string, Promise<Identity>>();
  readonly #signatures = new Slots(VERIFICATIONS_MAX, WAITING_MAX);
  /** Tokens that wait for the issuer have their own limit, so that they do not delay tokens with a known key. */
  readonly #keyWaits = new Slots(WAITING_MAX, 0);
  /** Null once a token has had groups, which proves the setting right. Single callers may well have none. */
  #reportNoGroups: ((problem: string) => void) | null;

  constructor(options: OidcOptions, source: KeySource) {
    this.#options = options;
    this.#keys = new IssuerKeys(source, options.clock, options.log, () => this.#cache.clear());
    this.#reportNoGroups =
      options.groupsClaim === '' ? null : problemLog(options.clock, options.log, 'access.no_groups');
  }

  verify(token: string): Identity | Promise<Identity> {
    if (token.length > TOKEN_LENGTH_MAX) throw invalidJwt(`has more than ${TOKEN_LENGTH_MAX} characters`);
    const digest = digestOf(token);
    const known = this.#cache.get(digest, this.#options.clock.wallMs()) ?? this.#pending.get(digest);
    if (known !== undefined) return known;
    const claimed: Identity = { ...checkClaims(token, this.#options), credential: digest.slice(0, 16) };
    const pending = this.#confirm(token, digest, claimed, true).finally(() => this.#pending.delete(digest));
    this.#pending.set(digest, pending);
    return pending;
  }

  close(): void {
    this.#keys.close();
  }

  /** Returns and caches `claimed` if a current key has signed the token. `mayRead`: an unknown key may cause a read of the keys. */
  async #confirm(token: string, digest: string, claimed: Identity, mayRead: boolean): Promise<Identity> {
    const { set } = this.#keys;
    const result = await this.#signatures.run(() => checkSignature(token, set));
    // The key may have been added or removed in the meantime.
    if (set !== this.#keys.set) return this.#confirm(token, digest, claimed, mayRead);
    switch (result) {
      case 'valid':
        checkExpiry(claimed.expiresWall, this.#options.clock.wallMs());
        this.#cache.add(digest, claimed);
        this.#checkGroups(claimed);
        return claimed;
      case 'invalid':
        throw invalidJwt('has an invalid signature; send the token exactly as the issuer created it');
      case 'unusable-key':
        throw invalidJwt(
          'names a key of the issuer that is malformed, or an RSA key of fewer than 2048 bits',
        );
      case 'unknown-key': {
        const reading = mayRead ? this.#keys.demand() : null;
        if (reading === null) throw this.#unknownKey();
        await this.#keyWaits.run(() => reading);
        return this.#confirm(token, digest, claimed, false);
      }
    }
  }

  #checkGroups({ groups }: Identity): void {
    if (groups.length > 0) this.#reportNoGroups = null;
    this.#reportNoGroups?.(`check that the issuer adds the claim ${quote(this.#options.groupsClaim)}`);
  }

  #unknownKey(): GearmeshError {
    if (!this.#keys.isStale) {
      return invalidJwt(
        'is signed with an unknown key; request a new token, or retry in 30 s if the key is new',
      );
    }
    // This code makes clients try another node, which may have the key.
    return new GearmeshError('NO_LEADER', {
      message:
        'the JWT cannot be verified now, because this node cannot read the keys of the issuer; see its log',
      retryAfterMs: 1_000,
    });
  }
}
