import { mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { SILENT_LOG } from '../../src/shared/base/log.js';
import { systemClock } from '../../src/shared/base/time/system-clock.js';
import { openTerminator } from '../../src/shared/tls/terminator.js';
import type { TerminatorOptions, TlsFiles, TlsTerminator } from '../../src/shared/tls/types.js';
import { type CertificateSpec, issue, type PemPair } from '../../src/tools/cli/certs/issue.js';

const DAY_MS = 86_400_000;

/** A certificate and its key, as PEM text (`cert`, `key`) and as files. */
export interface TestCertificate extends PemPair {
  readonly certFile: string;
  readonly keyFile: string;
}

export interface TestCa extends TestCertificate {
  /** Issues a certificate with both usages, by default for localhost and 127.0.0.1. */
  node(name: string, spec?: Partial<CertificateSpec>): Promise<TestCertificate>;
  /** Issues a certificate of the caller `cert:NAME`. */
  client(name: string, spec?: Partial<CertificateSpec>): Promise<TestCertificate>;
}

/** A validity that has ended. */
export const EXPIRED = { notBefore: new Date('2020-01-01'), notAfter: new Date('2020-02-01') } as const;

/** A temporary folder of certificates. By default, they are valid from yesterday for a year. */
export class TestCertificates {
  readonly folder = mkdtempSync(join(tmpdir(), 'gearmesh-certificates-'));
  #count = 0;

  /** Creates a root CA, or an intermediate CA of `issuer`. */
  async ca(name = 'ca', spec: Partial<CertificateSpec> = {}, issuer: PemPair | null = null): Promise<TestCa> {
    const ca = await this.#issue({ commonName: name, ...spec }, issuer);
    const hosts = ['localhost', '127.0.0.1'];
    return {
      ...ca,
      node: (commonName, own) => this.#issue({ commonName, usages: ['server', 'client'], hosts, ...own }, ca),
      client: (commonName, own) => this.#issue({ commonName, usages: ['client'], ...own }, ca),
    };
  }

  /** Creates or replaces a file of the folder atomically, and returns its path. */
  write(name: string, content: string | Uint8Array): string {
    const path = join(this.folder, name);
    writeFileSync(`${path}.new`, content, { mode: 0o600 });
    renameSync(`${path}.new`, path);
    return path;
  }

  remove(): void {
    rmSync(this.folder, { recursive: true, force: true });
  }

  async #issue(
    spec: Partial<CertificateSpec> & { readonly commonName: string },
    issuer: PemPair | null,
  ): Promise<TestCertificate> {
    const validity = {
      notBefore: new Date(Date.now() - DAY_MS),
      notAfter: new Date(Date.now() + 365 * DAY_MS),
    };
    const pair = await issue({ usages: 'ca', ...validity, ...spec }, issuer);
    const name = this.#count++;
    return {
      ...pair,
      certFile: this.write(`${name}.crt`, pair.cert),
      keyFile: this.write(`${name}.key`, pair.key),
    };
  }
}

/** Opens a TLS terminator for 127.0.0.1. Files that are not given are not set. The caller closes it. */
export function openTestTerminator(
  files: Partial<TlsFiles>,
  options: Partial<Omit<TerminatorOptions, 'files'>> = {},
): Promise<TlsTerminator> {
  return openTerminator({
    files: { cert: '', key: '', clientCa: '', peerCa: '', peerCert: '', peerKey: '', ...files },
    insecure: false,
    gearmanPlain: false,
    hosts: { grpc: '127.0.0.1', peer: '127.0.0.1' },
    clock: systemClock,
    log: SILENT_LOG,
    ...options,
  });
}
