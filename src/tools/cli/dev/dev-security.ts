import { environmentNameOf, flagOf } from '../../../server/config/index.js';
import type { OptionKey } from '../../../server/config/options.js';
import { flagsText } from '../../../shared/base/text/command-line.js';
import { credentialFlags, credentialVariablesIn } from '../cluster/credentials.js';
import type { CliContext } from '../context.js';

/** How clients reach the nodes of `gearmesh dev`. */
export interface DevSecurity {
  readonly scheme: 'http' | 'https';
  /** Flags that client commands need, each with a leading space. */
  readonly clientFlags: string;
  /** Variables of client commands that are set for another cluster, and would make the commands fail. */
  readonly unset: readonly string[];
}

/** Derives the result from the flags and the environment of the nodes. */
export function devSecurity(
  serverFlags: readonly string[],
  environment: CliContext['environment'],
): DevSecurity {
  const words = serverFlags.flatMap((word) => /^(--[\w.-]+)=(.*)$/.exec(word)?.slice(1) ?? word);
  const setting = (key: OptionKey): string | undefined => {
    const at = words.lastIndexOf(flagOf(key));
    return (at < 0 ? environment[environmentNameOf(key)] : words[at + 1]) || undefined;
  };
  const tokenFile = setting('admin-token-file');
  if (setting('tls-cert') === undefined) {
    return {
      scheme: 'http',
      clientFlags: flagsText(credentialFlags({ tokenFile })),
      unset: credentialVariablesIn(environment),
    };
  }
  // The issuer of `tls-cert` is known only if the nodes use that certificate among themselves too.
  const issuer = setting('tls-peer-cert') === undefined ? setting('tls-peer-ca') : undefined;
  return {
    scheme: 'https',
    clientFlags: flagsText(credentialFlags({ tlsCa: issuer ?? 'CA_FILE', tokenFile })),
    unset: [],
  };
}
