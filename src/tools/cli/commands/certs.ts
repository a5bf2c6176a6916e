import { readCertificates } from '../certs/read.js';
import { certificateShape } from '../certs/shape.js';
import { clientSubject, nodeSubject, type Subject } from '../certs/subjects.js';
import { type CliCommand, command } from '../command.js';
import { type CliContext, fieldsText, print, printJson, table } from '../context.js';
import { duration, wholeNumber } from '../flags/values.js';

const SHOW_TIMEOUT_MS = 10_000;
const CREATE_EXAMPLE = [
  'gearmesh certs create pki --node n1=n1.example.org --node n2=n2.example.org --client billing',
  'Create a CA and certificates for two nodes and a client',
] as const;

export function certsCommand(context: CliContext): CliCommand {
  return command('certs', 'Create and inspect certificates for TLS.')
    .example(...CREATE_EXAMPLE)
    .addCommand(createCommand(context))
    .addCommand(showCommand(context));
}

interface CreateFlags {
  readonly node?: readonly Subject[];
  readonly client?: readonly Subject[];
  readonly days: number;
  readonly renew?: boolean;
  readonly json?: boolean;
}

const CREATE_NOTES = `Writes NAME.crt and NAME.key for each node and client. The CA in the folder (ca.crt, ca.key) issues them. If there is
none, the command creates a CA for ten years. Keep ca.key away from nodes and clients: its holder can act as any of them.
Exit code 7: a file exists, and --renew is not given.
With --json: {"certificates":[{"kind","name","hosts","status","cert","key","expires_at"},…]}.`;

function createCommand(context: CliContext): CliCommand {
  return command('create', 'Create certificates for nodes and clients, and their CA.')
    .argument('<dir>', 'Folder for the files. It is created if necessary.')
    .option(
      '--node <NAME=HOST,…>',
      'Node, with the DNS names, wildcards and IP addresses at which clients and other nodes reach it. localhost and 127.0.0.1 are always included. Repeatable.',
      nodeSubject,
    )
    .option('--client <NAME>', 'Client, which becomes the caller "cert:NAME". Repeatable.', clientSubject)
    .option(
      '--days <N>',
      'Validity in days. It ends with the validity of the CA at the latest.',
      wholeNumber(1, 3_650),
      365,
    )
    .option(
      '--renew',
      'Replace existing certificates and keys of these names. The old ones stay valid until they expire.',
    )
    .option('--json', 'Print JSON.')
    .note(CREATE_NOTES)
    .example(...CREATE_EXAMPLE)
    .example('gearmesh certs create pki --node n1=n1.example.org --days 90 --renew', 'Renew a certificate')
    .action(async (folder: string, { node = [], client = [], days, renew = false, json }: CreateFlags) => {
      const { createCertificates } = await import('../certs/create.js');
      const certificates = await createCertificates({ folder, subjects: [...node, ...client], days, renew });
      if (json) return printJson(context, { certificates });
      const rows = certificates.map(({ kind, name, status, cert, key, hosts, expires_at }) => [
        kind,
        status,
        cert,
        key,
        expires_at.slice(0, 10),
        kind === 'client' ? `cert:${name}` : hosts.join(', '),
      ]);
      print(context, table(['kind', 'status', 'certificate', 'key', 'expires', 'valid for'], rows));
    });
}

const SHOW_NOTES = `The command does not verify the certificates. "principal" is the name of the caller in grants. With --json:
{"certificates":[{"subject","issuer","principal","hosts","usages","valid_from","expires_at","expired","fingerprint"},…]}.`;

function showCommand(context: CliContext): CliCommand {
  return command('show', 'Show identity, issuer and expiry of certificates.')
    .argument('<source>', 'PEM file, or HOST:PORT of any port of a node with TLS.')
    .option('--timeout <DURATION>', 'Longest time to wait for a server. Default: 10s.', duration)
    .option('--json', 'Print JSON.')
    .note(SHOW_NOTES)
    .example('gearmesh certs show pki/billing.crt', 'Show the certificate of a client')
    .action(async (source: string, flags: { readonly timeout?: number; readonly json?: boolean }) => {
      const found = await readCertificates(source, flags.timeout ?? SHOW_TIMEOUT_MS, context.signal);
      const certificates = found.map(certificateShape);
      if (flags.json) return printJson(context, { certificates });
      const texts = certificates.map((one) =>
        fieldsText({ ...one, hosts: one.hosts.join(', '), usages: one.usages.join(', ') }),
      );
      print(context, texts.join('\n\n'));
    });
}
