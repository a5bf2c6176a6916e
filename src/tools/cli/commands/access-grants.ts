import { isDeepStrictEqual } from 'node:util';
import { Argument } from 'commander';
import { ROLES, type Role } from '../../../cluster/state/access/types.js';
import type { Withdrawal } from '../../../sdk/client/index.js';
import { grantJson, withdrawalJson } from '../../../shared/model/json-shapes.js';
import {
  addScopeFlags,
  grantsOf,
  grantTable,
  grantText,
  printActiveSchedules,
  type ScopeFlags,
} from '../access/grants.js';
import { CliError } from '../cli-error.js';
import { addClusterFlags, type ClusterFlags, withClient } from '../cluster/cluster-client.js';
import { type CliCommand, command } from '../command.js';
import { type CliContext, print, printJson } from '../context.js';
import { givenOf } from '../flags/filter-flags.js';

const GRANT_NOTES = `The roles permit the following for the functions that the patterns match:

    viewer      read jobs, queues and schedules; with -n '*' and all functions, also the status of the cluster
    monitor     as viewer, but only queues and the states of jobs: no content and no error texts
    submitter   submit, read and cancel jobs; create and delete schedules
    worker      run jobs
    operator    as viewer; also cancel, retry and delete jobs, delete schedules and change queues
    admin       everything, in the whole cluster

With --json: {"grants":[{"principal","role","namespace","function","added"},…],"revision"}.`;

const UNGRANT_NOTES = `The patterns must equal those that "gearmesh access grants" shows. Streams and connections that depend on the grant end.
Schedules that the principal created stay active; the command lists them. With --json: {"grants","schedules","revision"}.`;

function changeCommand(name: string, summary: string): CliCommand {
  return addScopeFlags(
    command(name, summary)
      .argument(
        '<principal>',
        'Caller: token:NAME, cert:NAME, oidc:SUBJECT, group:NAME, gearman:NAME or anonymous.',
      )
      .addArgument(new Argument('<role>', `Role of the caller: ${ROLES.join(', ')}.`).choices(ROLES)),
  );
}

export function grantCommand(context: CliContext): CliCommand {
  return changeCommand('grant', 'Give a role to a caller.')
    .note(GRANT_NOTES)
    .example(
      "gearmesh access grant cert:billing worker --function 'invoice-*'",
      'Let the holder of a certificate run some jobs',
    )
    .example(
      "gearmesh access grant group:support viewer -n '*'",
      'Let a group of the OIDC issuer read all namespaces',
    )
    .action((principal: string, role: Role, flags: ScopeFlags) => {
      const wanted = grantsOf(context, principal, role, flags);
      return withClient(context, flags, async (client) => {
        const done = { grants: [] as object[], revision: '' };
        for (const grant of wanted) {
          const { added, revision } = await client.access.grant(grant, { signal: context.signal });
          done.grants.push({ ...grantJson(grant), added });
          done.revision = revision;
          if (!flags.json) print(context, grantText(grant, added ? 'now has' : 'already has'));
        }
        if (flags.json) printJson(context, done);
      });
    });
}

export function ungrantCommand(context: CliContext): CliCommand {
  return changeCommand('ungrant', 'Remove a role from a caller.')
    .note(UNGRANT_NOTES)
    .example("gearmesh access ungrant cert:billing worker --function 'invoice-*'", 'Remove one grant')
    .action((principal: string, role: Role, flags: ScopeFlags) => {
      const wanted = grantsOf(context, principal, role, flags);
      return withClient(context, flags, async (client) => {
        const { signal } = context;
        const present = await client.access.listGrants({ principal, signal });
        const missing = wanted.find(
          (grant) => !present.some((other) => isDeepStrictEqual(grantJson(other), grantJson(grant))),
        );
        if (missing !== undefined) {
          const hint = ['nothing was changed', ...present.map((grant) => grantText(grant, 'has'))].join('\n');
          throw new CliError('NOT_FOUND', grantText(missing, 'has no grant of'), hint);
        }
        let last: Withdrawal = { schedules: [], revision: '' };
        for (const grant of wanted) {
          last = await client.access.ungrant(grant, { signal });
          if (!flags.json) print(context, grantText(grant, 'no longer has the grant of'));
        }
        if (flags.json) printJson(context, { grants: wanted.map(grantJson), ...withdrawalJson(last) });
        else printActiveSchedules(context, principal, last);
      });
    });
}

export function grantsCommand(context: CliContext): CliCommand {
  const list = command('grants', 'List the roles of callers.').argument(
    '[principal]',
    'Show only the grants of this caller.',
  );
  return addClusterFlags(list, { namespace: false })
    .example('gearmesh access grants', 'List all grants')
    .example('gearmesh access grants group:support --json', 'Print JSON: {"grants":[…]}')
    .action((principal: string | undefined, flags: ClusterFlags) =>
      withClient(context, flags, async (client) => {
        const grants = await client.access.listGrants({ ...givenOf({ principal }), signal: context.signal });
        if (flags.json) printJson(context, { grants: grants.map(grantJson) });
        else print(context, grantTable(grants));
      }),
    );
}
