// Generates docs/reference/agent-file.md from the schema of the agent's file. With --check, fails if the page is out of date.
import { loadTs } from './load-ts.mjs';
import { writePage } from './page.mjs';

const SOURCE = 'src/tools/agent/launcher/file-format.ts';
const HEAD = `# The file of the agent

<!-- Generated from ${SOURCE} by scripts/docs-agent.mjs. Edit ${SOURCE} instead. -->

These are the keys of \`/etc/gearmesh/agent.yaml\`, the file of [the agent](../using/agent.md). \`gearmesh agent schema\` prints them as a
JSON Schema, for editors.

- A duration needs a unit (\`ms\`, \`s\`, \`m\`, \`h\`, \`d\`) and is at most \`24d\`. A size has \`K\`, \`M\`, \`G\` or \`T\`.
- Entries can share keys through an anchor and the merge key of YAML (\`<<: *common\`). Each file has at most 1 MiB.
- It is enough if only root can read the credential files. They are read again for each new connection, so a renewal needs no reload.
- With the systemd unit and cgroup v2, each command and each copy has a cgroup for its [limits](#limits). \`gearmesh agent check\` assumes
  this setup. At its start, the agent warns about each limit that lacks its cgroup.
`;

/** Returns the schema with the keys below a key, if it has any. They can be in its long form, or in each of its named entries. */
function sectionOf(schema) {
  return [schema, schema.additionalProperties, ...(schema.anyOf ?? [])].find((one) => one?.properties);
}

const { jsonSchema } = await loadTs(SOURCE);
const sections = new Map([['Top level', jsonSchema()]]);
let page = HEAD;
for (const [title, { properties, required }] of sections) {
  page += `\n## ${title}\n\n| key | meaning |\n|---|---|\n`;
  for (const [key, schema] of Object.entries(properties)) {
    const section = sectionOf(schema);
    if (section) sections.set(key, section);
    const name = section ? `[\`${key}\`](#${key})` : `\`${key}\``;
    page += `| ${name} | ${schema.description}${required.includes(key) ? ' Required.' : ''} |\n`;
  }
}
writePage('docs/reference/agent-file.md', page);
