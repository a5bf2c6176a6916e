import type { GearmeshNode } from '../../cluster/node/index.js';
import type { Log } from '../../shared/base/log.js';
import type { Clock } from '../../shared/base/time/clock.js';
import { openTerminator } from '../../shared/tls/terminator.js';
import type { TlsTerminator } from '../../shared/tls/types.js';
import { openAdminTokenFile } from '../access/credentials/admin-token-file.js';
import { openKeySource } from '../access/credentials/key-source.js';
import { openOidc } from '../access/credentials/oidc.js';
import { createGate } from '../access/gate.js';
import type { Gate } from '../access/types.js';
import { hasCredentials } from '../config/exposure.js';
import type { ServerConfig } from '../config/index.js';
import { peerTimes } from './peer-times.js';

/** Certificates and credentials of a node. */
export interface Security {
  readonly terminator: TlsTerminator;
  /** True if the configuration alone makes the node reject unauthorised calls. */
  readonly checksCallers: boolean;
  /** Creates the access checks for the calls of this node. */
  gateOf(node: GearmeshNode): Gate;
  close(): void;
}

/**
 * Reads the certificates, tokens and keys that the configuration names. Rejects if a file cannot be used. `isCheck`: the caller
 * only closes the result, so the OIDC issuer gets no request.
 */
export async function openSecurity(
  config: ServerConfig,
  clock: Clock,
  log: Log,
  isCheck = false,
): Promise<Security> {
  const { values, advertise } = config;
  const { insecure } = values;
  const opened: { close(): void }[] = [];
  const keep = <T extends { close(): void }>(part: T): T => {
    opened.push(part);
    return part;
  };
  const close = (): void => {
    for (const part of opened.splice(0)) part.close();
  };
  try {
    const files = {
      cert: values['tls-cert'],
      key: values['tls-key'],
      clientCa: values['tls-client-ca'],
      peerCa: values['tls-peer-ca'],
      peerCert: values['tls-peer-cert'],
      peerKey: values['tls-peer-key'],
    };
    const hosts = { grpc: advertise.grpc.host, peer: advertise.peer.host };
    const terminator = keep(
      await openTerminator({
        files,
        insecure,
        gearmanPlain: values['gearman-plain'],
        hosts,
        clock,
        log,
        peerHandshakeMs: peerTimes(config).handshakeTimeoutMs,
      }),
    );
    const path = values['admin-token-file'];
    const adminTokens = path === '' ? null : keep(await openAdminTokenFile({ path, clock, log }));
    const oidc = {
      issuer: values['oidc-issuer'],
      audience: values['oidc-audience'],
      jwks: values['oidc-jwks'],
      groupsClaim: values['oidc-groups-claim'],
      caFile: values['oidc-ca'],
      tokenFile: values['oidc-token-file'],
      environment: process.env,
    };
    if (isCheck && oidc.issuer !== '') await openKeySource({ ...oidc, clock, log });
    const jwts = isCheck || oidc.issuer === '' ? null : keep(await openOidc({ ...oidc, clock, log }));
    const rules = {
      insecure,
      isConfigured: hasCredentials(values),
      adminTokens,
      jwts,
      gearmanPrincipal: values['gearman-principal'],
    };
    return {
      terminator,
      checksCallers: rules.isConfigured && !insecure,
      gateOf: (node) => keep(createGate({ ...rules, api: node, source: node.accessSource, clock, log })),
      close,
    };
  } catch (error) {
    close();
    throw error;
  }
}
