import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { isIP } from 'node:net';
import { connect, type DetailedPeerCertificate } from 'node:tls';
import { parseAddress } from '../../../shared/base/wire/address.js';
import { parseCertificates, readPem } from '../../../shared/tls/pem-file.js';
import { CliError } from '../cli-error.js';

/** Largest delay of `setTimeout`, milliseconds. */
const DELAY_MS_MAX = 2 ** 31 - 1;

/** Reads and parses a PEM file. Throws a CliError that names the file. */
export async function parseFile<T>(path: string, parse: (text: string) => T): Promise<T> {
  try {
    return parse(await readPem(path));
  } catch (error) {
    throw new CliError('USAGE', `${path}: ${(error as Error).message}`);
  }
}

/** Returns the certificates of a file, or of the server at HOST:PORT. They are not verified, and the server gets no data. */
export async function readCertificates(
  source: string,
  timeoutMs: number,
  signal: AbortSignal,
): Promise<readonly X509Certificate[]> {
  const address = existsSync(source) ? undefined : parseAddress(source);
  if (address === undefined) return parseFile(source, parseCertificates);
  const { host, port } = address;
  const socket = connect({
    host,
    port,
    servername: isIP(host) === 0 ? host : undefined,
    rejectUnauthorized: false,
  });
  socket.on('error', () => {}); // a server that requires a client certificate may send an alert after the handshake
  const late = new CliError('TIMEOUT', `${source}: no TLS handshake within ${timeoutMs} ms`);
  const timer = setTimeout(() => socket.destroy(late), Math.min(timeoutMs, DELAY_MS_MAX));
  try {
    await once(socket, 'secureConnect', { signal });
    const chain = new Set<DetailedPeerCertificate>([socket.getPeerCertificate(true)]);
    for (const one of chain) chain.add(one.issuerCertificate ?? one);
    return [...chain].map(({ raw }) => new X509Certificate(raw));
  } catch (error) {
    if (error === late || signal.aborted) throw error;
    const { code, message } = error as NodeJS.ErrnoException;
    const hint = 'Check that a server listens at this address, and that it uses TLS.';
    throw new CliError('UNAVAILABLE', `${source}: no TLS connection (${code ?? message})`, hint);
  } finally {
    clearTimeout(timer);
    socket.destroy();
  }
}
