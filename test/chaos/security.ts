import type { Client, Role, SecurityOptions } from '../../src/sdk/client/index.js';
import type { TestCredentials } from '../support/http-get.js';
import type { RealCluster } from '../support/real-cluster.js';
import { SecureCluster } from '../support/secure-cluster.js';
import { FUNCTIONS, GEARMAN_FUNCTION } from './load/observations.js';

/** Parts of the load that have a token of their own. */
export const HOLDERS = ['clients', 'workers'] as const;
export type Holder = (typeof HOLDERS)[number];

/** Clients need the role `operator` to retry and delete jobs. */
const ROLES: Readonly<Record<Holder, readonly Role[]>> = {
  clients: ['submitter', 'operator'],
  workers: ['worker'],
};
const GEARMAN_PRINCIPAL = 'legacy';

/** Returns the present credentials of a holder. They are empty in a plain-text cluster. */
export type CredentialSource = () => TestCredentials;

/** Returns options with which the SDK fetches the next token after a rejection. */
export function sdkOptions(source: CredentialSource): SecurityOptions {
  const { tls, token } = source();
  return token === undefined ? {} : { tls, token: () => source().token! };
}

export interface Token {
  readonly name: string;
  readonly secret: string;
}

/** The certificates and tokens of a run. Each token has grants only for the functions of the load. */
export class Security {
  readonly secure: SecureCluster;
  readonly #tokens = new Map<Holder, Token>();
  #count = 0;

  private constructor(secure: SecureCluster) {
    this.secure = secure;
  }

  /** Adds the flags for security to nodes that have not started yet. */
  static async prepare(cluster: RealCluster): Promise<Security> {
    const secure = await SecureCluster.around(cluster);
    const gearman = ['--gearman-plain', '--gearman-principal', GEARMAN_PRINCIPAL];
    for (const node of cluster.nodes)
      node.flags = [...node.flags, ...(await secure.flagsFor(node)), ...gearman];
    cluster.useCredentials({ tls: secure.tls, token: secure.adminToken });
    return new Security(secure);
  }

  /** Creates the first tokens and grants in the running cluster. May be repeated after a failure. */
  async admitLoad(): Promise<void> {
    await this.secure.grant(`gearman:${GEARMAN_PRINCIPAL}`, [
      { role: 'submitter', function: GEARMAN_FUNCTION },
      { role: 'worker', function: GEARMAN_FUNCTION },
    ]);
    const admin = this.secure.cluster.client();
    try {
      for (const holder of HOLDERS) await this.issue(holder, admin);
    } finally {
      await admin.close();
    }
  }

  tokenOf(holder: Holder): Token {
    return this.#tokens.get(holder)!;
  }

  credentialsOf(holder: Holder): TestCredentials {
    return { tls: this.secure.tls, token: this.tokenOf(holder).secret };
  }

  /** Gives the holder a new token. Each call uses a new name, so a call with an unknown outcome may be repeated. */
  async issue(holder: Holder, { access }: Client): Promise<void> {
    const name = `${holder}-${++this.#count}`;
    const { secret } = await access.createToken(name);
    const principal = `token:${name}`;
    await Promise.all(
      ROLES[holder].flatMap((role) => FUNCTIONS.map((fn) => access.grant({ principal, role, function: fn }))),
    );
    this.#tokens.set(holder, { name, secret });
  }

  /** Gives the token of the holder a new secret. The old secret becomes invalid at once. */
  async rotate(holder: Holder, { access }: Client): Promise<void> {
    const { name } = this.tokenOf(holder);
    this.#tokens.set(holder, { name, secret: (await access.rotateToken(name)).secret });
  }
}
