import { InvalidArgumentError } from 'commander';
import { OUTBOX_TABLE, tableName } from '../../../sdk/client/submission/outbox.js';
import { printable } from '../../../shared/common/printable.js';
import { schemaSql } from '../../outbox/schema.js';
import type { Parameters } from '../../outbox/url.js';
import { CliError } from '../cli-error.js';
import { addClusterFlags, type ClusterFlags, namespaceOf } from '../cluster/cluster-client.js';
import { connectionOf } from '../cluster/connection.js';
import { type CliCommand, command } from '../command.js';
import { type CliContext, fieldsText, print, printJson, printNotice, table } from '../context.js';
import { address, positiveDuration, splitAddress } from '../flags/values.js';
import { outboxUrl } from '../outbox-url.js';

interface TableFlags {
  readonly table?: string;
  readonly urlFile?: string;
  readonly visibleRows?: boolean;
  readonly json?: boolean;
}

interface RelayFlags extends TableFlags, ClusterFlags {
  readonly poll?: number;
  readonly listenMetrics?: string;
}

const POLL_MS = 1_000;
const TIMEOUT_MS = 10_000;

const RELAY_NOTES = `The relay deletes a row after the cluster has accepted its job. If the database or the cluster fails, the relay logs the error
and tries again. Of several relays for one table, one is active and the others wait. SIGTERM and Ctrl-C end the relay after its
current batch, with exit code 0. It needs PostgreSQL 14 or newer.`;

export function outboxCommand(context: CliContext): CliCommand {
  return command('outbox', 'Submit jobs from the transactions of a PostgreSQL database.')
    .example('gearmesh outbox schema', 'Print the SQL that creates the table')
    .addCommand(schemaCommand(context))
    .addCommand(relayCommand(context))
    .addCommand(statusCommand(context));
}

function tableCommand(name: string, summary: string): CliCommand {
  return command(name, summary).option(
    '--table <NAME>',
    `Name of the table, optionally with its schema. Default: ${OUTBOX_TABLE}.`,
    (text) => {
      try {
        return tableName(text);
      } catch (error) {
        throw new InvalidArgumentError(`${(error as Error).message.replace('table: e', 'E')}.`);
      }
    },
  );
}

function databaseCommand(name: string, summary: string): CliCommand {
  return tableCommand(name, summary)
    .option(
      '--url-file <FILE>',
      'File with the URL of the database. Default: GEARMESH_OUTBOX_URL_FILE, or the URL in GEARMESH_OUTBOX_URL.',
    )
    .option(
      '--visible-rows',
      'Use the rows that row-level security shows, without an error if it can hide others.',
    );
}

function schemaCommand(context: CliContext): CliCommand {
  return tableCommand('schema', 'Print the SQL that creates the table of the outbox.')
    .example('gearmesh outbox schema --table shop.outbox', 'Print the SQL for a table in the schema "shop"')
    .action((flags: TableFlags) => print(context, schemaSql(flags.table ?? OUTBOX_TABLE)));
}

function relayCommand(context: CliContext): CliCommand {
  const relay = databaseCommand('relay', 'Move the rows of the outbox into the cluster, until Ctrl-C.')
    .option(
      '--poll <DURATION>',
      'Longest time between two reads of the table. A commit also wakes the relay; behind a pooler, it reads every 100ms. Default: 1s.',
      positiveDuration,
    )
    .option(
      '--listen-metrics <HOST:PORT>',
      'Address at which the relay serves /metrics. Default: none.',
      address,
    );
  return addClusterFlags(relay, {
    json: false,
    timeout: 'Longest time to wait for the cluster before another relay may take over. Default: 10s.',
  })
    .note(RELAY_NOTES)
    .example('gearmesh outbox relay', 'Move the rows of the database in GEARMESH_OUTBOX_URL')
    .action((flags: RelayFlags) => runRelay(context, flags));
}

async function runRelay(context: CliContext, flags: RelayFlags): Promise<void> {
  const { signal } = context;
  const { table: name = OUTBOX_TABLE, poll: pollMs = POLL_MS, timeout: timeoutMs = TIMEOUT_MS } = flags;
  const url = (): Parameters => outboxUrl(context, flags.urlFile);
  url(); // rejects an invalid URL at the start
  if (timeoutMs === 0) throw new CliError('USAGE', '--timeout: expected a positive duration');
  const { Client } = await import('../../../sdk/client/index.js');
  const { Relay } = await import('../../outbox/relay.js');
  const { readStatus, serveMetrics } = await import('../../outbox/monitoring.js');
  const namespace = namespaceOf(context, flags);
  const client = new Client({ ...connectionOf(context, flags), namespace, order: 'leader', timeoutMs });
  const log = (line: string): void => printNotice(context, printable(line));
  const relay = new Relay({ client, url, table: name, pollMs, signal, log, visibleRows: flags.visibleRows });
  const status = async () => readStatus(url(), name, signal, flags.visibleRows);
  try {
    const metrics =
      flags.listenMetrics === undefined
        ? null
        : await serveMetrics(splitAddress(flags.listenMetrics), relay, status).catch((error: Error) => {
            throw new CliError('USAGE', `--listen-metrics: ${error.message}`);
          });
    await relay.run();
    metrics?.close().closeAllConnections();
    log(`stopped; submitted rows: ${relay.submitted}`);
  } finally {
    await client.close();
  }
}

function statusCommand(context: CliContext): CliCommand {
  return databaseCommand('status', 'Show the rows that wait in the outbox, and their errors.')
    .option('--json', 'Print JSON.')
    .example('gearmesh outbox status', 'Show whether a relay is active, and what waits')
    .action((flags: TableFlags) => showStatus(context, flags));
}

async function showStatus(context: CliContext, flags: TableFlags): Promise<void> {
  const url = outboxUrl(context, flags.urlFile);
  const { readStatus } = await import('../../outbox/monitoring.js');
  const status = await readStatus(url, flags.table ?? OUTBOX_TABLE, context.signal, flags.visibleRows).catch(
    (error: Error) => {
      throw new CliError('FAILED', error.message);
    },
  );
  if (flags.json) return printJson(context, status);
  const { relayActive, rows, rejected, oldestWaitingMs, errors } = status;
  const oldest = rows === rejected ? '' : `, the oldest for ${(oldestWaitingMs / 1_000).toFixed(1)} s`;
  const relay = relayActive ? 'active' : 'none';
  print(context, fieldsText({ relay, waiting: `${rows - rejected}${oldest}`, rejected }));
  if (errors.length === 0) return;
  const cells = errors.map((row) => [
    row.id,
    row.function,
    row.key,
    row.rejected ? 'rejected' : 'deferred',
    row.error,
  ]);
  print(context, `\n${table(['id', 'function', 'key', 'state', 'error'], cells)}`);
}
