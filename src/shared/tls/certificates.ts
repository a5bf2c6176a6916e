import { constants } from 'node:crypto';
import { createSecureContext, type SecureContext, type SecureContextOptions } from 'node:tls';
import { expiryOf } from './identity.js';
import { type Certificates, parseCertificates, parseKey, readPem } from './pem-file.js';
import type { TlsFiles } from './types.js';

type FileName = keyof TlsFiles;
/** Content of each file; '' for a file that is not set. */
export type TlsTexts = Readonly<Record<FileName, string>>;

const SETTINGS: Readonly<Record<FileName, string>> = {
  cert: 'tls-cert',
  key: 'tls-key',
  clientCa: 'tls-client-ca',
  peerCa: 'tls-peer-ca',
  peerCert: 'tls-peer-cert',
  peerKey: 'tls-peer-key',
};

/**
 * Each connection has exactly one full handshake. A resumed session would skip the check of the certificate. A renegotiation
 * could replace the certificate, and would use CPU time outside of the budget.
 */
const PROTOCOL: SecureContextOptions = {
  minVersion: 'TLSv1.2',
  secureOptions: constants.SSL_OP_NO_TICKET | constants.SSL_OP_NO_RENEGOTIATION,
};

export interface CertificateFile {
  readonly setting: string;
  readonly path: string;
  readonly certificates: Certificates;
  /** Earliest end of a validity in the file, wall ms. */
  readonly expiresWall: number;
}

/** Checked certificates for one kind of connections. */
export interface TlsSide {
  /** Certificate of this node, followed by its intermediate certificates. */
  readonly own: CertificateFile;
  /** CAs of the other end. Null: it is not asked for a certificate. */
  readonly trusted: CertificateFile | null;
  readonly options: SecureContextOptions;
  readonly context: SecureContext;
}

/** Null: these connections do not use TLS. */
export interface TlsSides {
  readonly clients: TlsSide | null;
  readonly peers: TlsSide | null;
}

/** Reads the files that are set. An error names the setting and the file. */
export async function readTexts(files: TlsFiles): Promise<TlsTexts> {
  const texts = { ...files };
  for (const name of Object.keys(SETTINGS) as FileName[]) {
    if (files[name] === '') continue;
    texts[name] = await readPem(files[name]).catch((error: unknown) => failAt(files, name, error));
  }
  return texts;
}

/** Parses and checks the content of all files. An error names the setting and the file. */
export function parseSides(files: TlsFiles, texts: TlsTexts): TlsSides {
  const at = <T>(name: FileName, parse: (text: string) => T): T => {
    try {
      return parse(texts[name]);
    } catch (error) {
      return failAt(files, name, error);
    }
  };
  const certificateFile = (name: FileName): CertificateFile => {
    const certificates = at(name, parseCertificates);
    const expiresWall = Math.min(...certificates.map(expiryOf));
    return { setting: SETTINGS[name], path: files[name], certificates, expiresWall };
  };
  const side = (cert: FileName, key: FileName, ca: FileName): TlsSide => {
    const own = certificateFile(cert);
    if (!own.certificates[0].checkPrivateKey(at(key, parseKey))) {
      failAt(files, key, `the key does not match the first certificate of ${describeFile(own)}`);
    }
    const trusted = files[ca] === '' ? null : certificateFile(ca);
    const options = {
      ...PROTOCOL,
      // An intermediate CA in the file needs no root, which would make its sibling CAs trusted too.
      allowPartialTrustChain: true,
      cert: own.certificates.join(''),
      key: texts[key],
      ca: trusted?.certificates.map(String) ?? [],
    };
    return { own, trusted, options, context: at(cert, () => createSecureContext(options)) };
  };
  const [cert, key]: [FileName, FileName] = files.peerCert === '' ? ['cert', 'key'] : ['peerCert', 'peerKey'];
  return {
    clients: files.cert === '' ? null : side('cert', 'key', 'clientCa'),
    peers: files.peerCa === '' ? null : side(cert, key, 'peerCa'),
  };
}

/** Returns the files of certificates, one for each setting. */
export function filesOf({ clients, peers }: TlsSides): CertificateFile[] {
  const all = [clients?.own, clients?.trusted, peers?.own, peers?.trusted].flatMap((file) => file ?? []);
  return [...new Map(all.map((file) => [file.setting, file])).values()];
}

export function describeFile({ setting, path }: Pick<CertificateFile, 'setting' | 'path'>): string {
  return `${setting} = ${JSON.stringify(path)}`;
}

function failAt(files: TlsFiles, name: FileName, problem: unknown): never {
  const file = describeFile({ setting: SETTINGS[name], path: files[name] });
  throw new Error(`${file}: ${problem instanceof Error ? problem.message : problem}`);
}
