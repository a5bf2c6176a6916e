/** Tells misspelt settings from the other variables that share the environment of a node. */
import { suggestion } from '../../shared/common/similar.js';

const PREFIX = 'GEARMESH_';

/** Variables that the SDKs, the command and the agent read or set, without the prefix. */
const OF_OTHER_PARTS = new Set(
  `AGENT_DIR ATTEMPT CHECKPOINT CLIENT_CERT CLIENT_KEY COPY ENDPOINT FUNCTION GROUP_ID JOB_ID KEY LEASE_TOKEN NAMESPACE NOMINAL_AT
   OUTBOX_URL OUTBOX_URL_FILE PROGRAM RELOADER RUN SNOOZES STOP_WITH_PARENT TEST_PROGRAM TEST_RELEASE TLS_CA TLS_SERVER_NAME TOKEN
   TOKEN_FILE TRANSPORT URL`
    .split(/\s+/)
    .map((name) => PREFIX + name),
);

/** Kubernetes sets these variables in pods for each Service. For a Service named gearmesh, they begin with the prefix. */
function isOfService(name: string, value: string): boolean {
  if (name.endsWith('_PORT') && /^(tcp|udp|sctp):\/\//.test(value)) return true;
  return /_SERVICE_(HOST|PORT(_\w+)?)$|_PORT_\d+_(TCP|UDP|SCTP)(_(PROTO|PORT|ADDR))?$/.test(name);
}

const wordsOf = (name: string): string[] => name.slice(PREFIX.length).split(/[_.-]/);

/**
 * A variable is a problem if it differs from one of `known` by two letters at most, or has the prefix and a word of one. Any other
 * variable with the prefix, such as GEARMESH_HOME, belongs to the user, and gets a warning.
 */
export function unknownVariables(
  known: readonly string[],
  environment: Readonly<Record<string, string | undefined>>,
): { problems: string[]; warnings: string[] } {
  const words = new Set(known.flatMap(wordsOf));
  const found = { problems: [] as string[], warnings: [] as string[] };
  for (const [name, value = ''] of Object.entries(environment)) {
    if (known.includes(name) || OF_OTHER_PARTS.has(name) || isOfService(name, value)) continue;
    const upper = name.toUpperCase();
    const hasPrefix = upper.startsWith(PREFIX);
    if (suggestion(upper, known, 2) !== '' || (hasPrefix && wordsOf(upper).some((word) => words.has(word)))) {
      const advice = suggestion(upper, known) || ': see docs/reference/configuration.md, or unset it';
      found.problems.push(`unknown environment variable ${name}${advice}`);
    } else if (hasPrefix) found.warnings.push(`unknown environment variable ${name}`);
  }
  return found;
}
