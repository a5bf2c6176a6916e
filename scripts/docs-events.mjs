// Generates docs/reference/log-events.md from the table of log events. With --check, fails if the page is out of date.
import { loadTs } from './load-ts.mjs';
import { writePage } from './page.mjs';

const HEAD = `# Log events

<!-- Generated from src/shared/base/log-events.ts by scripts/docs-events.mjs. Edit src/shared/base/log-events.ts instead. -->

A node writes its log to standard error, one JSON object per line. Each object has \`time\`, \`level\`, \`node\`, \`event\`, \`msg\` and
the fields of the event. With \`--log-format text\`, the lines are plain text with the same content.

\`event\` is the code of the event. Identify events by their codes: they are stable, while messages may be reworded.
[troubleshooting.md](../operating/troubleshooting.md) describes what to do about the events that indicate a problem.

| event | message |
|---|---|
`;

const { LOG_EVENTS } = await loadTs('src/shared/base/log-events.ts');
const rows = Object.entries(LOG_EVENTS).map(([event, message]) => `| \`${event}\` | ${message} |\n`);
writePage('docs/reference/log-events.md', HEAD + rows.join(''));
