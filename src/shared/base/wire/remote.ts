/** A verified client certificate. */
export interface ClientCertificate {
  /** First URI of the subject alternative names; otherwise the first DNS name, the first e-mail address, or the common name. */
  readonly name: string;
  /** SHA-256 of the certificate, hexadecimal digits. */
  readonly fingerprint: string;
  /** End of the validity, wall ms. */
  readonly expiresWall: number;
}

/** The other end of an accepted connection. */
export interface Remote {
  /** `host:port`. */
  readonly address: string;
  readonly isEncrypted: boolean;
  /** Null unless the client sent a certificate that a trusted CA issued and that passed every check. */
  readonly certificate: ClientCertificate | null;
  /** Why the certificate that the client sent is not accepted, for people. Absent if it is accepted or none was sent. */
  readonly certificateProblem?: string;
}
