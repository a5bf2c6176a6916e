// @peculiar/x509 requires that reflect-metadata is loaded first. That package changes the global `Reflect`, so the program
// imports this module only when it creates certificates.
import 'reflect-metadata';
import { createPrivateKey, KeyObject, webcrypto } from 'node:crypto';
import { isIP } from 'node:net';
import {
  AuthorityKeyIdentifierExtension,
  BasicConstraintsExtension,
  ExtendedKeyUsageExtension,
  type Extension,
  type JsonGeneralName,
  KeyUsageFlags,
  KeyUsagesExtension,
  Name,
  SubjectAlternativeNameExtension,
  SubjectKeyIdentifierExtension,
  X509Certificate,
  X509CertificateGenerator,
} from '@peculiar/x509';
import { USAGE_OIDS, type Usage } from '../../../shared/tls/identity.js';

const ALGORITHM = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' } as const;

/** A certificate and its private key, as PEM text. */
export interface PemPair {
  readonly cert: string;
  readonly key: string;
}

export interface CertificateSpec {
  readonly commonName: string;
  readonly notBefore: Date;
  readonly notAfter: Date;
  /** 'ca': the certificate issues other certificates. An empty list does not restrict the usage. */
  readonly usages: 'ca' | readonly Usage[];
  /** DNS names and IP addresses. */
  readonly hosts?: readonly string[];
  readonly uris?: readonly string[];
  readonly emails?: readonly string[];
}

/** Creates a P-256 key and its certificate. The issuer must have a P-256 key. Without an issuer, the certificate is self-signed. */
export async function issue(spec: CertificateSpec, issuer: PemPair | null): Promise<PemPair> {
  const keys = await webcrypto.subtle.generateKey(ALGORITHM, true, ['sign', 'verify']);
  const subject = new Name([{ CN: [{ utf8String: spec.commonName }] }]);
  const parent = issuer === null ? null : new X509Certificate(issuer.cert);
  const parentId = parent?.getExtension(SubjectKeyIdentifierExtension)?.keyId;
  const names = alternativeNames(spec);
  const certificate = await X509CertificateGenerator.create({
    subject,
    issuer: parent?.subjectName ?? subject,
    notBefore: spec.notBefore,
    notAfter: spec.notAfter,
    publicKey: keys.publicKey,
    signingKey: issuer === null ? keys.privateKey : await signingKey(issuer.key),
    signingAlgorithm: ALGORITHM,
    extensions: [
      ...usageExtensions(spec),
      await SubjectKeyIdentifierExtension.create(keys.publicKey),
      ...(parentId === undefined ? [] : [new AuthorityKeyIdentifierExtension(parentId)]),
      ...(names.length === 0 ? [] : [new SubjectAlternativeNameExtension(names)]),
    ],
  });
  return {
    cert: `${certificate.toString('pem').trimEnd()}\n`,
    key: KeyObject.from(keys.privateKey).export({ type: 'pkcs8', format: 'pem' }).toString(),
  };
}

function signingKey(pem: string): Promise<webcrypto.CryptoKey> {
  const der = createPrivateKey(pem).export({ type: 'pkcs8', format: 'der' });
  return webcrypto.subtle.importKey('pkcs8', der, ALGORITHM, false, ['sign']);
}

function usageExtensions({ usages }: CertificateSpec): Extension[] {
  const constraints = new BasicConstraintsExtension(usages === 'ca', undefined, true);
  if (usages === 'ca') {
    return [constraints, new KeyUsagesExtension(KeyUsageFlags.keyCertSign | KeyUsageFlags.cRLSign, true)];
  }
  const oids = usages.map((usage) => USAGE_OIDS[usage]);
  return [
    constraints,
    new KeyUsagesExtension(KeyUsageFlags.digitalSignature, true),
    ...(oids.length === 0 ? [] : [new ExtendedKeyUsageExtension(oids)]),
  ];
}

function alternativeNames({ hosts = [], uris = [], emails = [] }: CertificateSpec): JsonGeneralName[] {
  return [
    ...hosts.map((value): JsonGeneralName => ({ type: isIP(value) === 0 ? 'dns' : 'ip', value })),
    ...uris.map((value): JsonGeneralName => ({ type: 'url', value })),
    ...emails.map((value): JsonGeneralName => ({ type: 'email', value })),
  ];
}
