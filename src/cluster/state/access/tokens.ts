import type { ByteReader } from '../../../shared/base/bytes.js';
import { converted, type Format, f64, list, text, u8 } from '../encoding/format.js';
import { record } from '../encoding/record-format.js';
import type { Pages } from '../snapshot/page.js';
import { KEY_DIGEST } from './changes.js';
import { PagedMap } from './paged-map.js';
import { TOKEN_USE_RESOLUTION_MS, type TokenKey, type TokenView } from './types.js';

/** An API token. See `TokenView` for the times. */
export interface Token {
  readonly name: string;
  readonly createdWall: number;
  readonly lastUsedWall: number;
  /** Lifetime with which the current key was issued; 0: unlimited. */
  readonly lifetimeMs: number;
  /** The current key, then the previous one if the last rotation had an overlap. */
  readonly keys: readonly TokenKey[];
}

const TOKEN: Format<Token> = converted(
  record({
    name: text,
    createdWall: f64,
    lastUsedWall: f64,
    lifetimeMs: f64,
    keys: list(record(KEY_DIGEST, { expiresWall: f64 }), u8),
  }),
  (token: Token) => token,
  (token) => ({ ...token, keys: token.keys.map((key) => ({ ...key, name: token.name })) }),
);

/** The value of `Token.lastUsedWall` for a use at this time. */
export function hourOf(wall: number): number {
  return wall - (wall % TOKEN_USE_RESOLUTION_MS);
}

export function tokenView({ name, createdWall, lastUsedWall, keys }: Token): TokenView {
  const { id, expiresWall } = keys[0]!;
  return { name, id, createdWall, expiresWall, lastUsedWall, previousExpiresWall: keys[1]?.expiresWall ?? 0 };
}

/** The API tokens by name, and their keys by id. An expired token stays until it is revoked. */
export class ApiTokens {
  readonly #rows: PagedMap<Token>;
  readonly #keys = new Map<string, TokenKey>();

  constructor(pages: Pages) {
    this.#rows = new PagedMap(pages, { kind: 'tokens', keyOf: (token) => token.name, row: TOKEN });
  }

  get size(): number {
    return this.#rows.size;
  }

  get(name: string): Token | null {
    return this.#rows.get(name);
  }

  key(id: string): TokenKey | null {
    return this.#keys.get(id) ?? null;
  }

  /** Ascending by name. */
  all(): Token[] {
    return this.#rows.all();
  }

  /** Adds a token, or replaces the token with the same name. */
  put(token: Token): void {
    this.#removeKeys(token.name);
    this.#rows.put(token);
    this.#addKeys(token);
  }

  /** The token must exist. */
  delete(name: string): void {
    this.#removeKeys(name);
    this.#rows.delete(name);
  }

  restore(number: number, reader: ByteReader, version: number): void {
    for (const token of this.#rows.restore(number, reader, version)) this.#addKeys(token);
  }

  #addKeys(token: Token): void {
    for (const key of token.keys) this.#keys.set(key.id, key);
  }

  #removeKeys(name: string): void {
    for (const key of this.get(name)?.keys ?? []) this.#keys.delete(key.id);
  }
}
