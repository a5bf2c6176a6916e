import type { Option } from './option.js';
import { environmentNameOf, flagOf, isReplicated, OPTIONS } from './options.js';

const HEAD = `# Configuration

<!-- Generated from src/server/config/options.ts by scripts/docs-config.mjs. Edit src/server/config/options.ts instead. -->

Every setting of \`gearmesh server\` can be a flag, an environment variable or a line of a YAML file. A flag overrides the
environment variable, which overrides the file, which overrides the default.

- Flag: \`--listen-grpc 10.0.0.1:7730\`
- Environment: \`GEARMESH_LISTEN_GRPC=10.0.0.1:7730\`
- YAML file, given by \`--config FILE\` or \`GEARMESH_CONFIG\`:

\`\`\`yaml
id: n1
data-dir: /var/lib/gearmesh
listen-grpc: 10.0.0.1:7730
listen-peer: 10.0.0.1:7731
listen-http: 10.0.0.1:7732
tls-cert: /etc/gearmesh/n1.crt
tls-key: /etc/gearmesh/n1.key
tls-peer-ca: /etc/gearmesh/ca.crt
admin-token-file: /etc/gearmesh/admin.token
peers:
  n1: 10.0.0.1:7731
  n2: 10.0.0.2:7731
  n3: 10.0.0.3:7731
jobs:
  retention-ms: 10m
limits:
  jobs-max: 5000000
\`\`\`

A node does not start with an invalid value. The error names the setting, the value, its source and the expected values.
\`gearmesh server --check\` prints the same errors and warnings without starting a node. It also reads and checks the files with
certificates, keys and tokens, so run it as the user of the node. It opens no port, and does not contact an OIDC issuer.

A node refuses to start with a misspelt key or variable, an empty file, or an empty flag other than an optional address. An empty variable
counts as unset, except that an empty \`GEARMESH_CONFIG\` or an empty setting for TLS or credentials is an error.

The file can have up to 1 MiB. Put text in quotes if YAML would read it as a number, such as \`id: "007"\`.

A duration is a number of milliseconds, or a number with a unit: \`ms\`, \`s\`, \`m\` (or \`min\`, minutes), \`h\` or \`d\` (days), for
example \`10m\`. A size is a number of bytes, or a number with \`KiB\`, \`MiB\` or \`GiB\`. An address is \`host:port\`, with an IPv6
address in brackets. [glossary.md](glossary.md) explains terms such as lease, session and blob.

Settings marked *replicated* belong to the whole cluster and have the same value on every node. Flags, environment variables and
the file set them when the cluster forms. Later, the latest change wins: \`gearmesh cluster settings set\`, or the start of a node whose
configuration has a value that is new, or differs from its last one. The node exits if the cluster rejects that value. An unchanged or
removed value has no effect, nor has any value at the first start with a new or restored data directory.

In Kubernetes, every pod of a StatefulSet can have the same arguments:
\`--id-from-hostname --peers-template 'gearmesh-{i}.gearmesh-peers:7731' --replicas 3\`.
`;

/** Returns the page docs/reference/configuration.md. */
export function configurationPage(): string {
  const entries: readonly (readonly [string, Option<unknown>])[] = Object.entries(OPTIONS);
  const sections = [...new Set(entries.map(([, option]) => option.section))];
  const parts = [HEAD];
  for (const section of sections) {
    parts.push(`## ${section}\n`);
    for (const [key, option] of entries.filter(([, o]) => o.section === section)) {
      parts.push(entry(key, option));
    }
  }
  return `${parts.join('\n').trimEnd()}\n`;
}

function entry(key: string, option: Option<unknown>): string {
  const value = option.show(option.default);
  const shown = option.secret || value === '' ? 'empty' : `\`${value}\``;
  return [
    `### \`${key}\``,
    '',
    `${option.help}${isReplicated(key) ? ' *Replicated.*' : ''}`,
    '',
    `- Flag \`${flagOf(key)}${option.placeholder === '' ? '' : ` ${option.placeholder}`}\`, environment \`${environmentNameOf(key)}\``,
    `- Default: ${shown}`,
    `- Expected: ${option.expected}`,
    '',
  ].join('\n');
}
