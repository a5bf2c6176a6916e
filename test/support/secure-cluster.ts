import { randomBytes, X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { connect } from 'node:tls';
import type { CreateTokenOptions, Grant } from '../../src/sdk/client/index.js';
import { type TestCa, type TestCertificate, TestCertificates } from './certificates.js';
import { RealCluster, type RealClusterOptions, type RealNode } from './real-cluster.js';

const HANDSHAKE_MS = 5_000;

/** A grant without its principal. */
type Permit = Omit<Grant, 'principal'>;

/** A `RealCluster` with TLS on all ports, mutual TLS between the nodes, a CA for clients, and an administrator token. */
export class SecureCluster {
  /** Its clients and requests use TLS and the administrator token, except after `around`. */
  readonly cluster: RealCluster;
  readonly certificates: TestCertificates;
  /** Issues the certificates of nodes and clients. */
  readonly ca: TestCa;
  /** Value for the option `tls` of the SDK, without a client certificate. */
  readonly tls: { readonly ca: string };
  readonly adminToken = randomBytes(32).toString('hex');
  readonly adminTokenFile: string;

  private constructor(cluster: RealCluster, certificates: TestCertificates, ca: TestCa) {
    this.cluster = cluster;
    this.certificates = certificates;
    this.ca = ca;
    this.tls = { ca: ca.cert };
    this.adminTokenFile = certificates.write('admin.token', `${this.adminToken}\n`);
    cluster.onRemove(() => certificates.remove());
  }

  /** Starts the nodes. `options.flags` are added to the flags for security. */
  static async start(options: RealClusterOptions = {}): Promise<SecureCluster> {
    const secure = await SecureCluster.prepare(options);
    await secure.cluster.launch();
    return secure;
  }

  /** Prepares the nodes without starting their processes. */
  static async prepare(options: RealClusterOptions = {}): Promise<SecureCluster> {
    const secure = await SecureCluster.around(await RealCluster.prepare(options));
    for (const node of secure.cluster.nodes) node.flags = [...(await secure.flagsFor(node)), ...node.flags];
    secure.cluster.useCredentials({ tls: secure.tls, token: secure.adminToken });
    return secure;
  }

  /** Creates a CA and a token for a plain-text cluster. For a rollout, set `flags` and `credentials` node by node. */
  static async around(cluster: RealCluster): Promise<SecureCluster> {
    const certificates = new TestCertificates();
    return new SecureCluster(cluster, certificates, await certificates.ca());
  }

  /** Flags with which a `gearmesh` command connects as the administrator. */
  get adminFlags(): string[] {
    return ['--tls-ca', this.ca.certFile, '--token-file', this.adminTokenFile];
  }

  /** Issues a certificate for the node and returns its flags for security. A further call renews the certificate in place. */
  async flagsFor(node: RealNode, spec: Parameters<TestCa['node']>[1] = {}): Promise<string[]> {
    return this.install(node, await this.issue(node, spec));
  }

  /** Issues a certificate for all hosts of the node. */
  issue(node: RealNode, spec: Parameters<TestCa['node']>[1] = {}): Promise<TestCertificate> {
    const own = [node.grpc, node.peer, node.advertisedPeer].map((address) => address.replace(/:\d+$/, ''));
    return this.ca.node(node.name, { hosts: [...new Set(['localhost', '127.0.0.1', ...own])], ...spec });
  }

  /** Writes the certificate and the key to the files of the node, and returns its flags for security. */
  install(node: RealNode, { cert, key }: TestCertificate): string[] {
    return Object.entries({
      '--tls-cert': this.certificates.write(`${node.name}.crt`, cert),
      '--tls-key': this.certificates.write(`${node.name}.key`, key),
      '--tls-peer-ca': this.ca.certFile,
      '--tls-client-ca': this.ca.certFile,
      '--admin-token-file': this.adminTokenFile,
    }).flat();
  }

  /** Creates the API token `token:NAME` with grants, and returns its secret. */
  async token(name: string, permits: readonly Permit[], options?: CreateTokenOptions): Promise<string> {
    const admin = this.cluster.client();
    const { secret } = await admin.access.createToken(name, options).finally(() => admin.close());
    await this.grant(`token:${name}`, permits);
    return secret;
  }

  async grant(principal: string, permits: readonly Permit[]): Promise<void> {
    const admin = this.cluster.client();
    try {
      for (const permit of permits) await admin.access.grant({ ...permit, principal });
    } finally {
      await admin.close();
    }
  }

  /** Kills the nodes, and removes their data and the certificates. `cluster.remove` does the same. */
  remove(): Promise<void> {
    return this.cluster.remove();
  }
}

/** True if the port presents this certificate to a new connection. Rejects if the handshake fails. */
export async function presents(address: string, { cert }: TestCertificate): Promise<boolean> {
  const [host, port] = address.split(':');
  // The comparison of the fingerprints replaces the verification.
  const socket = connect({ host, port: Number(port), rejectUnauthorized: false });
  try {
    await once(socket, 'secureConnect', { signal: AbortSignal.timeout(HANDSHAKE_MS) });
    return socket.getPeerCertificate().fingerprint256 === new X509Certificate(cert).fingerprint256;
  } finally {
    socket.destroy();
  }
}
