import { Option } from 'commander';
import { tokenNameProblem } from '../../../cluster/state/access/names.js';
import { ROLES, type Role } from '../../../cluster/state/access/types.js';
import type {
  Client,
  GearmeshError,
  Grant,
  GrantInfo,
  IssuedToken,
  TokenInfo,
} from '../../../sdk/client/index.js';
import { grantJson, tokenJson, withdrawalJson } from '../../../shared/model/json-shapes.js';
import {
  addScopeFlags,
  grantsOf,
  grantText,
  printActiveSchedules,
  type ScopeFlags,
} from '../access/grants.js';
import { createSecretFile, replaceTokenFile, type SecretFile } from '../access/secret-file.js';
import { CliError } from '../cli-error.js';
import {
  addClusterFlags,
  type ClusterFlags,
  cliError,
  clusterCommandLine,
  withClient,
} from '../cluster/cluster-client.js';
import { type CliCommand, command } from '../command.js';
import { type CliContext, print, printJson, printNotice, table } from '../context.js';
import { duration, lifetime } from '../flags/values.js';
import { timeText } from '../output/terminal.js';

interface IssueFlags extends ClusterFlags {
  /** Lifetime, milliseconds; 0: no expiry. */
  readonly expires?: number;
  readonly out?: string;
}

interface CreateFlags extends IssueFlags, ScopeFlags {
  readonly role?: Role;
}

const CREATE_NOTES = `Standard output contains only the secret. The cluster cannot show it again. In grants, the token is called token:NAME.
With --json: {"name","id","expires_at","secret","grants","revision",…}; with --out, "file" replaces "secret".`;

export function tokenCommand(context: CliContext): CliCommand {
  return command('token', 'Create, rotate, revoke and list API tokens.')
    .example('gearmesh access token create shop --role submitter', 'Create a token that may submit jobs')
    .addCommand(createCommand(context))
    .addCommand(rotateCommand(context))
    .addCommand(revokeCommand(context))
    .addCommand(listCommand(context));
}

function namedCommand(name: string, summary: string): CliCommand {
  return command(name, summary).argument('<name>', 'Name of the token.', tokenName);
}

/** Throws CliError, because commander would print the value, which may be the secret instead of the name. */
function tokenName(text: string): string {
  const problem = tokenNameProblem(text);
  if (problem !== null) throw new CliError('USAGE', `the name of the token ${problem}`);
  return text;
}

function createCommand(context: CliContext): CliCommand {
  const create = namedCommand('create', 'Create an API token and print its secret.')
    .addOption(
      new Option('--expires <DURATION>', 'Lifetime of the secret, or "never".')
        .argParser(lifetime)
        .default(lifetime('90d'), '90d'),
    )
    .option('--out <FILE>', 'Write the secret to this new file instead. Only its owner can read it.')
    .addOption(
      new Option('--role <ROLE>', 'Give this role to the token, like "gearmesh access grant".').choices(
        ROLES,
      ),
    );
  return addScopeFlags(create)
    .note(CREATE_NOTES)
    .example('gearmesh access token create shop --role submitter', 'Create a token that may submit jobs')
    .example(
      'gearmesh access token create mailer --role worker --function mail --out mailer.token',
      'Create a token file for the workers of one function',
    )
    .action((name: string, flags: CreateFlags) => {
      if (flags.role === undefined && (flags.namespace ?? flags.function) !== undefined) {
        throw new CliError('USAGE', '--namespace and --function require --role');
      }
      const grants = flags.role === undefined ? [] : grantsOf(context, `token:${name}`, flags.role, flags);
      return withClient(context, flags, (client) => createToken(context, client, name, grants, flags));
    });
}

async function createToken(
  context: CliContext,
  client: Client,
  name: string,
  grants: readonly Required<Grant>[],
  flags: CreateFlags,
): Promise<void> {
  const { signal } = context;
  const file = flags.out === undefined ? null : createSecretFile(flags.out);
  const issued = await issue(name, flags, file, () =>
    client.access.createToken(name, { lifetimeMs: flags.expires, signal }),
  );
  const given: GrantInfo[] = [];
  let { revision } = issued;
  try {
    for (const grant of grants) {
      ({ revision } = await client.access.grant(grant, { signal }));
      given.push(grant);
    }
  } catch (error) {
    const { exit, message } = cliError(error as GearmeshError);
    const hint = 'the token exists; add the remaining grants with "gearmesh access grant"';
    // The exit code UNAVAILABLE promises that nothing was changed.
    throw new CliError(exit === 'UNAVAILABLE' ? 'FAILED' : exit, message, hint);
  } finally {
    const notes = given.map((grant) => grantText(grant, 'has'));
    if (grants.length === 0)
      notes.push(
        `the token has no role yet; to add one: ${clusterCommandLine(flags, { name: 'access grant', args: [`token:${name}`, 'ROLE'] })}`,
      );
    printIssued(context, flags, issued, notes, { grants: given.map(grantJson), revision });
  }
}

function rotateCommand(context: CliContext): CliCommand {
  const rotate = namedCommand(
    'rotate',
    'Give an API token a new secret and print it. The token keeps its grants.',
  )
    .addOption(
      new Option(
        '--overlap <DURATION>',
        'Longest time for which the old secret stays valid. Use 0 after a leak.',
      )
        .argParser(duration)
        .default(duration('24h'), '24h'),
    )
    .option(
      '--expires <DURATION>',
      'Lifetime of the new secret, or "never". Default: that of the old secret.',
      lifetime,
    )
    .option(
      '--out <FILE>',
      'Write the secret to this file instead. An existing token file is replaced atomically.',
    );
  return addClusterFlags(rotate, { namespace: false })
    .example(
      'gearmesh access token rotate mailer --out mailer.token',
      'Replace the token file of running workers',
    )
    .action((name: string, flags: IssueFlags & { readonly overlap: number }) =>
      withClient(context, flags, async (client) => {
        const file =
          flags.out === undefined
            ? null
            : replaceTokenFile(flags.out, await otherTokens(context, client, name));
        const options = { lifetimeMs: flags.expires, overlapMs: flags.overlap, signal: context.signal };
        const issued = await issue(name, flags, file, () => client.access.rotateToken(name, options));
        const until = flags.overlap === 0 ? undefined : issued.token.previousExpiresAt?.toISOString();
        const note = `the old secret is ${until === undefined ? 'no longer valid' : `valid until ${until}`}`;
        printIssued(context, flags, issued, [note], { revision: issued.revision });
      }),
    );
}

async function otherTokens({ signal }: CliContext, client: Client, name: string): Promise<TokenInfo[]> {
  return (await client.access.listTokens({ signal })).filter((token) => token.name !== name);
}

/** Makes the call that returns a secret, and stores the secret in the file. Closes the file. */
async function issue(
  name: string,
  flags: ClusterFlags,
  file: SecretFile | null,
  call: () => Promise<IssuedToken>,
): Promise<IssuedToken> {
  const rotate = `to give the token a new secret: ${clusterCommandLine(flags, { name: 'access token rotate', args: [name] })}`;
  try {
    const issued = await call();
    file?.write(issued.secret);
    return issued;
  } catch (error) {
    if (error instanceof CliError)
      throw new CliError(error.exit, error.message, error.hint || `the secret is lost; ${rotate}`);
    const { outcome, reason, message } = error as GearmeshError;
    if (reason === 'ID_REUSED') throw new CliError('CONFLICT', `the token ${name} already exists`, rotate);
    if (outcome !== 'UNKNOWN') throw error;
    const hint = `check "gearmesh access token list"; ${rotate}`;
    throw new CliError('UNKNOWN', `${message}; the cluster may have issued a secret that is now lost`, hint);
  } finally {
    file?.close();
  }
}

/** `notes` are printed without --json, and `fields` with it. */
function printIssued(
  context: CliContext,
  { json, out }: IssueFlags,
  { secret, token }: IssuedToken,
  notes: readonly string[],
  fields: object,
): void {
  if (json) {
    printJson(context, {
      ...tokenJson(token),
      ...(out === undefined ? { secret } : { file: out }),
      ...fields,
    });
    return;
  }
  if (out === undefined) print(context, secret);
  const place = out === undefined ? 'is shown only once' : `is in ${out}`;
  const expiry =
    token.expiresAt === undefined ? 'never expires' : `expires at ${token.expiresAt.toISOString()}`;
  for (const line of [`the secret of token:${token.name} ${place}; it ${expiry}`, ...notes])
    printNotice(context, line);
}

function revokeCommand(context: CliContext): CliCommand {
  const revoke = namedCommand('revoke', 'Delete an API token with its grants. Its open streams end.');
  return addClusterFlags(revoke, { namespace: false })
    .note(
      'Schedules that the token created stay active; the command lists them. With --json: {"name","schedules","revision"}.',
    )
    .example('gearmesh access token revoke shop', 'Revoke a token')
    .action((name: string, flags: ClusterFlags) =>
      withClient(context, flags, async (client) => {
        const withdrawal = await client.access.revokeToken(name, { signal: context.signal });
        if (flags.json) {
          printJson(context, { name, ...withdrawalJson(withdrawal) });
          return;
        }
        print(context, `token:${name} is revoked`);
        printActiveSchedules(context, `token:${name}`, withdrawal);
      }),
    );
}

function listCommand(context: CliContext): CliCommand {
  const list = command(
    'list',
    'List API tokens, without their secrets. The last use is rounded down to the hour.',
  );
  return addClusterFlags(list, { namespace: false })
    .example('gearmesh access token list', 'List all tokens')
    .example('gearmesh access token list --json', 'Print JSON: {"tokens":[…]}')
    .action((flags: ClusterFlags) =>
      withClient(context, flags, async (client) => {
        const tokens = await client.access.listTokens({ signal: context.signal });
        if (flags.json) {
          printJson(context, { tokens: tokens.map(tokenJson) });
          return;
        }
        const rows = tokens.map((token) => [
          token.name,
          token.id,
          timeText(context, token.createdAt),
          timeText(context, token.expiresAt) || 'never',
          timeText(context, token.lastUsedAt) || 'never',
          timeText(context, token.previousExpiresAt),
        ]);
        print(context, table(['name', 'id', 'created', 'expires', 'last used', 'old secret expires'], rows));
      }),
    );
}
