import type { AuditRecord } from '../../../cluster/state/access/types.js';
import { delay } from '../../../sdk/client/connection/backoff.js';
import type { Client, GearmeshError } from '../../../sdk/client/index.js';
import { EXIT_CODES } from '../../../shared/base/exit-codes.js';
import { printable } from '../../../shared/common/printable.js';
import { exportLine, verifyExport } from '../access/audit-export.js';
import { CliError } from '../cli-error.js';
import { addClusterFlags, type ClusterFlags, withClient } from '../cluster/cluster-client.js';
import { type CliCommand, command } from '../command.js';
import { type CliContext, print, printJson, printNotice } from '../context.js';
import { wholeNumber } from '../flags/values.js';
import { readTextFile } from '../text-file.js';

interface AuditFlags extends ClusterFlags {
  readonly after?: number;
  readonly follow?: boolean;
}

const FOLLOW_INTERVAL_MS = 1_000;

const NOTES = `Each line shows number, time, outcome, caller, address, action and target of a change. The cluster stores only the newest
records, so export them regularly. The exit code is 1 if records after --after, or between the printed ones, are no longer stored,
and 3 if the log has not reached --after.
With --json, one line for each record: {"number","time","principal","credential","address","action","target","outcome",
"previous","hash"}.`;

const VERIFY_NOTES = `Exit code 1: the file is empty, or a record is changed, missing, repeated or out of order.
The command names the first such record.
The file alone cannot reveal records that were removed at its ends, or a chain that was computed again. To detect these, compare
the printed range and last hash with those of the cluster or of a copy that is stored elsewhere.
With --json: {"verified":true,"records","first","last","last_hash"} or {"verified":false,"problem":{"code","line","record","text"}}.`;

export function auditCommand(context: CliContext): CliCommand {
  const audit = command('audit', 'Print the audit log, the oldest record first.')
    .option('--after <N>', 'Print only records with a higher number.', wholeNumber(0, 10 ** 15 - 1))
    .option('--follow', 'Wait for further records until Ctrl-C, also while the cluster is unavailable.');
  return addClusterFlags(audit, { namespace: false })
    .note(NOTES)
    .example('gearmesh access audit --json > audit.jsonl', 'Export all stored records')
    .example('gearmesh access audit --after 2 --follow', 'Continue after record 2, and wait for new records')
    .addCommand(verifyCommand(context))
    .action((flags: AuditFlags) =>
      withClient(context, flags, (client) => printAudit(context, client, flags)),
    );
}

async function printAudit(context: CliContext, client: Client, flags: AuditFlags): Promise<void> {
  const { signal } = context;
  let after = flags.after ?? 0;
  const printNew = async (): Promise<void> => {
    for await (const info of client.access.listAudit({ after, signal })) {
      const record: AuditRecord = { ...info, wall: info.recordedAt.getTime() };
      if (record.number > after + 1) {
        printNotice(context, `the cluster no longer stores ${rangeText(after + 1, record.number - 1)}`);
        if (after > 0 || flags.after !== undefined) context.exitCode = EXIT_CODES.FAILED.code;
      }
      print(context, flags.json ? exportLine(record) : recordText(record));
      after = record.number;
    }
  };
  let hasAnswered = false;
  do {
    try {
      await printNew();
      if (!hasAnswered && after === flags.after) await requireWithinLog(context, client, after);
      hasAnswered = true;
    } catch (error) {
      if (flags.follow && signal.aborted) return;
      const { code, message } = error as GearmeshError;
      if (!hasAnswered || (code !== 'UNAVAILABLE' && code !== 'DEADLINE_EXCEEDED')) throw error;
      printNotice(context, `${message}; trying again`);
    }
    if (!flags.follow) return;
    await delay(FOLLOW_INTERVAL_MS, signal);
  } while (!signal.aborted);
}

/** An export that continues with a number from another cluster would skip records without a sign. */
async function requireWithinLog(context: CliContext, client: Client, after: number): Promise<void> {
  if (after === 0) return;
  const { done } = await client.access
    .listAudit({ after: after - 1, pageSize: 1, signal: context.signal })
    .next();
  if (done)
    throw new CliError(
      'NOT_FOUND',
      `the audit log of this cluster has not reached record ${after}`,
      'check --after and --endpoint',
    );
}

function rangeText(first: number, last: number): string {
  return first === last ? `record ${first}` : `records ${first} to ${last}`;
}

function recordText({ number, wall, outcome, principal, address, action, target }: AuditRecord): string {
  return printable(
    [number, new Date(wall).toISOString(), outcome, principal, address, action, target].join('  '),
  );
}

/** A string of Node.js holds just below 512 MiB. */
const EXPORT_MIB_MAX = 511;

function verifyCommand(context: CliContext): CliCommand {
  return command('verify', 'Check the hash chain of an exported audit log. Needs no cluster.')
    .argument('<file>', 'Output of "gearmesh access audit --json".')
    .option('--json', 'Print JSON.')
    .note(VERIFY_NOTES)
    .example('gearmesh access audit verify audit.jsonl', 'Check an export')
    .action((path: string, _flags: unknown, self: CliCommand) => {
      // Commander assigns --json to the parent command, which has the same flag.
      const { json } = self.optsWithGlobals<AuditFlags>();
      const result = verifyExport(readTextFile('audit export', path, EXPORT_MIB_MAX));
      if (result.problem !== null) {
        const { line, text } = result.problem;
        if (json) printJson(context, { verified: false, problem: result.problem });
        throw new CliError('FAILED', `${path}${line === null ? '' : `, line ${line}`}: ${text}`);
      }
      const { first, last, hash } = result;
      if (json)
        printJson(context, { verified: true, records: last - first + 1, first, last, last_hash: hash });
      else print(context, `verified ${rangeText(first, last)}\nlast hash ${hash}`);
    });
}
