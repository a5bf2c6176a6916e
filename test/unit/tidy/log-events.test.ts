/** The table of log events, the code that logs them, and the manual name the same events. */
import { expect, test } from 'vitest';
import { LOG_EVENTS } from '../../../src/shared/base/log-events.js';
import { repository } from './source.js';

const EVENTS = Object.keys(LOG_EVENTS);
/** Names that look like events but are not: options of gRPC channels, and a file of cgroups. */
const OTHERS = [
  'enable_http_proxy',
  'enable_retries',
  'keepalive_time_ms',
  'keepalive_timeout_ms',
  'default_authority',
  'ssl_target_name_override',
  'max_reconnect_backoff_ms',
]
  .map((name) => `grpc.${name}`)
  .concat('memory.high');
const all = repository();

test('the code logs every event of the table', () => {
  const code = all
    .filter(({ path }) => path.startsWith('src/') && !/^src\/shared\/base\//.test(path))
    .map(({ text }) => text)
    .join('\n');
  expect(EVENTS.filter((event) => !code.includes(`'${event}'`))).toEqual([]);
});

test('the manual names only events that exist', () => {
  const subjects = new Set(EVENTS.map((event) => event.split('.')[0]));
  const named = all
    .filter(({ path }) => /^(docs\/|README).*\.md$/.test(path) && path !== 'docs/reference/log-events.md')
    .flatMap(({ text }) => [...text.matchAll(/`([a-z]+\.[a-z_]+)`/g)].map((match) => match[1]!))
    .filter((word) => subjects.has(word.split('.')[0]!) && !/\.(ts|md|json|sh|yml|yaml|mjs)$/.test(word));
  expect(named.length).toBeGreaterThan(10);
  expect(named.filter((word) => !EVENTS.includes(word) && !OTHERS.includes(word))).toEqual([]);
});
