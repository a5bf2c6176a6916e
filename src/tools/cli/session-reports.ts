import { TlsMismatchError } from '../../sdk/client/connection/connect-error.js';
import { GearmeshError, type Worker } from '../../sdk/worker/index.js';
import { cliError } from './cluster/cluster-client.js';
import { securityHint } from './cluster/security-hints.js';
import { type CliContext, printNotice } from './context.js';

/** Prints the changes of the session and the errors of the worker. */
export function reportSessions(context: CliContext, worker: Worker): void {
  let hasOpened = false;
  let lastRefusal = '';
  /** Returns true for a refusal or a TLS problem. Prints it unless it repeats, or `start` rejects with it. */
  const reportRefusal = (error: Error | undefined): boolean => {
    if (!(error instanceof GearmeshError) || securityHint(error) === undefined) return false;
    const { exit, message, hint } = cliError(error);
    if (!hasOpened && (exit === 'PERMISSION' || error instanceof TlsMismatchError)) return true;
    if (message !== lastRefusal)
      printNotice(context, `gearmesh: ${message}`, `${hint}\nthe worker keeps trying`);
    lastRefusal = message;
    return true;
  };
  worker.on('session', (report) => {
    if (reportRefusal(report.error) || (report.type === 'closed' && !hasOpened)) return;
    if (report.type === 'opened' || report.type === 'resumed') {
      hasOpened = true;
      lastRefusal = '';
    }
    const why = report.error === undefined ? '' : `: ${report.error.message}`;
    printNotice(context, `session ${report.type}${report.node === '' ? '' : ` at ${report.node}`}${why}`);
  });
  worker.on('error', (error) => {
    if (!reportRefusal(error)) printNotice(context, `gearmesh: ${error.message}`);
  });
}
