import type { Log } from '../base/log.js';
import { type CertificateFile, describeFile, type TlsSides } from './certificates.js';
import { allowsUsage, hostProblem, leadsToCa, type Usage } from './identity.js';
import type { TerminatorOptions } from './types.js';

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;
const WARNING_DAYS = [3, 7, 14, 30];

/** Returns each reason for which the other end of a connection will reject a certificate, except for its expiry. */
export function findUnsuitable(
  { clients, peers }: TlsSides,
  { hosts, clock }: TerminatorOptions,
): { readonly setting: string; readonly text: string }[] {
  const found: { setting: string; text: string }[] = [];
  const warn = (file: CertificateFile, problem: string): void => {
    found.push({ setting: file.setting, text: `${describeFile(file)}: ${problem}` });
  };
  const check = (file: CertificateFile, port: keyof typeof hosts, usages: readonly Usage[]): void => {
    const [certificate] = file.certificates;
    const problem = hostProblem(certificate, hosts[port]);
    if (problem !== null)
      warn(file, `${problem}; add the host to the certificate, or change advertise-${port}`);
    for (const usage of usages.filter((one) => !allowsUsage(certificate, one))) {
      warn(file, `the certificate lacks the usage "${usage} auth", which the ${port} port needs`);
    }
    if (Date.parse(certificate.validFrom) > clock.wallMs()) {
      warn(
        file,
        `the ${port} port cannot use the certificate before ${certificate.validFrom}; check the clock`,
      );
    }
  };
  if (clients !== null) check(clients.own, 'grpc', ['server']);
  if (peers === null) return found;
  check(peers.own, 'peer', ['server', 'client']);
  const [certificate, ...intermediates] = peers.own.certificates;
  if (!leadsToCa(certificate, peers.trusted?.certificates ?? [], intermediates)) {
    warn(peers.own, 'no CA in tls-peer-ca issued the certificate, or an intermediate certificate is missing');
  }
  return found;
}

/** Logs a warning 30, 14, 7 and 3 days before an expiry, and every hour from the last day on. */
export class ExpiryWarnings {
  readonly #log: Log;
  /** Expiry and period of the last warning, by setting. */
  readonly #warned = new Map<string, string>();

  constructor(log: Log) {
    this.#log = log;
  }

  check(file: CertificateFile, nowWall: number): void {
    const { setting, expiresWall } = file;
    const leftMs = expiresWall - nowWall;
    const days = WARNING_DAYS.find((each) => leftMs <= each * DAY_MS);
    if (days === undefined) return;
    const period = leftMs <= DAY_MS ? `${Math.ceil(leftMs / HOUR_MS)} h` : `${days} days`;
    const warning = `${expiresWall} ${period}`;
    if (this.#warned.get(setting) === warning) return;
    this.#warned.set(setting, warning);
    const expires = new Date(expiresWall).toISOString();
    const state = leftMs > 0 ? `expires within ${period}, at ${expires}` : `expired at ${expires}`;
    const detail = `${describeFile(file)}: a certificate ${state}; replace it in the file, no restart is needed`;
    this.#log[leftMs > 0 ? 'warn' : 'error']('tls.expiring', { setting, expires }, detail);
  }
}
