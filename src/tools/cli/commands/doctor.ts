import type { GearmeshError } from '../../../sdk/client/index.js';
import { EXIT_CODES } from '../../../shared/base/exit-codes.js';
import { printable } from '../../../shared/common/printable.js';
import { addClusterFlags, type ClusterFlags, cliError } from '../cluster/cluster-client.js';
import { connectionOf } from '../cluster/connection.js';
import type { ShownFinding } from '../cluster/examine.js';
import type { CliCommand } from '../command.js';
import { command } from '../command.js';
import type { CliContext } from '../context.js';
import { print, printJson } from '../context.js';
import { counted } from '../output/plural.js';

/** Longer than a node waits for the reports of the other nodes. */
const TIMEOUT_MS = 5_000;

const NOTES = `The command changes nothing, and also works without a leader. One endpoint is enough: its node asks the nodes to which it is
connected. Name all nodes to include those that are cut off. docs/operating/troubleshooting.md lists the checks.

Exit code 1: at least one finding is an error, for example because an endpoint does not answer. Otherwise 0, also with warnings.

With --json: {"ok","findings":[{"check","status","node","text","action"},…]}. "status" is "ok", "warning", "error", or "unknown"
for what could not be checked. "node" is null for the whole cluster. The wording of "text" and "action" can change.`;

export function doctorCommand(context: CliContext): CliCommand {
  const doctor = command('doctor', 'Check the cluster and its nodes, and name the action for each finding.');
  return addClusterFlags(doctor, {
    namespace: false,
    timeout: 'Longest time to wait for the nodes. Default: 5s.',
  })
    .note(NOTES)
    .example('gearmesh doctor', 'Check the cluster')
    .example('gearmesh doctor --json', 'Print the findings as JSON')
    .action(async (flags: ClusterFlags) => {
      const { examine } = await import('../cluster/examine.js');
      const findings = await examine({
        connection: connectionOf(context, flags),
        timeoutMs: flags.timeout ?? TIMEOUT_MS,
        signal: context.signal,
        explain: cliError,
      }).catch((error: GearmeshError) => {
        throw error.reason === 'ABORTED' ? cliError(error) : error;
      });
      const ok = findings.every(({ status }) => status !== 'error');
      if (flags.json) printJson(context, { ok, findings });
      else print(context, findingsText(findings));
      if (!ok) context.exitCode = EXIT_CODES.FAILED.code;
    });
}

/** One line for the passed parts of each check, then the other findings with their actions, the most severe last. */
export function findingsText(findings: readonly ShownFinding[]): string {
  const width = Math.max(...findings.map(({ check }) => check.length));
  const line = (status: string, check: string, text: string): string =>
    printable(`${status.padEnd(7)}  ${check.padEnd(width)}  ${text}`);
  const having = (wanted: string): ShownFinding[] => findings.filter(({ status }) => status === wanted);
  const lines = grouped(having('ok'), ({ check }) => check).map((group) =>
    line(
      'ok',
      group[0].check,
      grouped(group, ({ text }) => text)
        .map(withNodes)
        .join('; '),
    ),
  );
  for (const status of ['unknown', 'warning', 'error']) {
    for (const group of grouped(having(status), ({ check, text, action }) => `${check} ${text} ${action}`)) {
      const [{ check, action }] = group;
      lines.push(line(status, check, withNodes(group)), line('', '', `→ ${action}`));
    }
  }
  const counts = ['error', 'warning'].map((status) => counted(having(status).length, status));
  return [...lines, '', counts.join(', ')].join('\n');
}

type Group = [ShownFinding, ...ShownFinding[]];

function grouped(findings: readonly ShownFinding[], keyOf: (finding: ShownFinding) => string): Group[] {
  const groups = new Map<string, Group>();
  for (const finding of findings) {
    const key = keyOf(finding);
    groups.set(key, [...(groups.get(key) ?? []), finding] as Group);
  }
  return [...groups.values()];
}

/** Returns the common text of the findings, after the names of their nodes. */
function withNodes(group: Group): string {
  const nodes = group.flatMap(({ node }) => node ?? []).join(', ');
  return nodes === '' ? group[0].text : `${nodes}: ${group[0].text}`;
}
