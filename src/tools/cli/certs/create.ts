import { randomBytes } from 'node:crypto';
import {
  closeSync,
  existsSync,
  mkdirSync,
  openSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { expiryOf } from '../../../shared/tls/identity.js';
import { parseCertificates, parseKey } from '../../../shared/tls/pem-file.js';
import { CliError } from '../cli-error.js';
import { inheritAccess, SECRET_MODE_MAX } from '../file-access.js';
import { issue, type PemPair } from './issue.js';
import { parseFile } from './read.js';
import { CA_NAME, type Subject } from './subjects.js';

const DAY_MS = 86_400_000;
const CA_DAYS = 3_650;
/** A validity begins this long before the present, because the clocks of machines differ, milliseconds. */
const BACKDATE_MS = 3_600_000;
const NEW_CA = 'Use another folder to create a new CA.';

export interface CreateOptions {
  readonly folder: string;
  readonly subjects: readonly Subject[];
  readonly days: number;
  /** True: existing files of the subjects are replaced. */
  readonly renew: boolean;
}

/** Paths of a certificate and its key. */
interface PairFiles {
  readonly cert: string;
  readonly key: string;
}

/** An element of the output of `certs create --json`. */
interface Created extends PairFiles {
  readonly name: string;
  readonly kind: 'ca' | Subject['kind'];
  readonly status: 'created' | 'renewed' | 'kept';
  readonly hosts: readonly string[];
  readonly expires_at: string;
}

/** Creates the certificates, and the CA unless the folder has one. Checks everything before it writes the first file. */
export async function createCertificates(options: CreateOptions): Promise<readonly Created[]> {
  const { folder, subjects, days, renew } = options;
  checkSubjects(options);
  const now = Date.now();
  const notBefore = new Date(now - BACKDATE_MS);
  const caFiles = filesOf(folder, CA_NAME);
  const hasCa = existing(caFiles) !== undefined;
  // The random part distinguishes two CAs while one replaces the other.
  const commonName = `Gearmesh CA ${randomBytes(4).toString('hex')}`;
  const ca = hasCa
    ? await readCa(caFiles, now)
    : await issue({ commonName, usages: 'ca', notBefore, notAfter: new Date(now + CA_DAYS * DAY_MS) }, null);
  const notAfter = new Date(Math.min(now + days * DAY_MS, expiry(ca).getTime()));
  const save = (
    subject: Pick<Created, 'name' | 'kind' | 'hosts'>,
    pair: PemPair,
    status: Created['status'],
  ): Created => {
    const files = filesOf(folder, subject.name);
    if (status !== 'kept') writePair(folder, files, pair, status === 'renewed');
    return { ...subject, status, ...files, expires_at: expiry(pair).toISOString() };
  };
  const created = [save({ kind: 'ca', name: CA_NAME, hosts: [] }, ca, hasCa ? 'kept' : 'created')];
  for (const subject of subjects) {
    const { kind, name, hosts } = subject;
    const pair = await issue(
      {
        commonName: name,
        usages: kind === 'node' ? ['server', 'client'] : ['client'],
        hosts,
        notBefore,
        notAfter,
      },
      ca,
    );
    created.push(
      save(subject, pair, renew && existing(filesOf(folder, name)) !== undefined ? 'renewed' : 'created'),
    );
  }
  return created;
}

function checkSubjects({ folder, subjects, renew }: CreateOptions): void {
  if (subjects.length === 0) throw new CliError('USAGE', 'expected at least one --node or --client');
  // Some file systems ignore the case of names.
  const names = subjects.map(({ name }) => name.toLowerCase());
  const repeated = names.find((name, index) => names.indexOf(name) !== index);
  if (repeated !== undefined) throw new CliError('USAGE', `the name ${repeated} is given twice`);
  const [taken] = subjects.flatMap(({ name }) => existing(filesOf(folder, name)) ?? []);
  if (taken === undefined) return;
  if (!renew)
    throw new CliError('CONFLICT', `${taken} exists`, 'Add --renew to replace the certificate and its key.');
  if (existing(filesOf(folder, CA_NAME)) === undefined) {
    throw new CliError('CONFLICT', `cannot renew ${taken}: ca.crt and ca.key are not in the folder`, NEW_CA);
  }
}

function filesOf(folder: string, name: string): PairFiles {
  return { cert: join(folder, `${name}.crt`), key: join(folder, `${name}.key`) };
}

function existing({ cert, key }: PairFiles): string | undefined {
  return [cert, key].find((path) => existsSync(path));
}

function expiry({ cert }: PemPair): Date {
  return new Date(expiryOf(parseCertificates(cert)[0]));
}

async function readCa(files: PairFiles, now: number): Promise<PemPair> {
  const key = await parseFile(files.key, parseKey);
  const certificate = (await parseFile(files.cert, parseCertificates)).find((one) =>
    one.checkPrivateKey(key),
  );
  const unusable = (problem: string): CliError => new CliError('USAGE', `${files.cert}: ${problem}`, NEW_CA);
  if (certificate === undefined) throw unusable(`no certificate matches ${files.key}`);
  if (!certificate.ca) throw unusable('expected the certificate of a CA');
  if (key.asymmetricKeyDetails?.namedCurve !== 'prime256v1') throw unusable('expected a CA with a P-256 key');
  if (expiryOf(certificate) <= now) throw unusable('the CA has expired');
  return { cert: certificate.toString(), key: key.export({ type: 'pkcs8', format: 'pem' }).toString() };
}

/** Replaces files only after both new ones are complete, because a running node may read them at any time. */
function writePair(folder: string, files: PairFiles, pair: PemPair, replaces: boolean): void {
  const suffix = replaces ? `.${randomBytes(4).toString('hex')}` : '';
  const paths = [files.key, files.cert];
  const write = (path: string, text: string, mode: number): void => {
    const old = statSync(path, { throwIfNoEntry: false });
    const descriptor = openSync(path + suffix, 'wx', mode);
    try {
      if (old !== undefined) inheritAccess(descriptor, old, mode | SECRET_MODE_MAX);
      writeFileSync(descriptor, text);
    } finally {
      closeSync(descriptor);
    }
  };
  try {
    mkdirSync(folder, { recursive: true });
    write(files.key, pair.key, 0o600);
    write(files.cert, pair.cert, 0o644);
    if (replaces) for (const path of paths) renameSync(path + suffix, path);
  } catch (error) {
    if (replaces) for (const path of paths) rmSync(path + suffix, { force: true });
    throw new CliError('FAILED', `cannot write to the folder ${folder}: ${(error as Error).message}`);
  }
}
