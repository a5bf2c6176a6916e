/** Checks of the certificates and the access control of a node. */

import { roughly } from '../../../shared/base/text/phrases.js';
import type { CertificateState } from '../../../shared/tls/types.js';
import type { AccessMode } from '../../access/types.js';
import { expiresSoon } from '../rules.js';
import { type Finding, findingsOf, orElse } from './finding.js';

const RENEW = 'docs/operating/certificates.md#renew-a-certificate';
/** The kubelet writes each version of a Secret or ConfigMap to a folder with such a name, and later deletes that folder. */
const VERSION_FOLDER = /\/\.\.\d{4}(_\d\d){5}\.\d+(\/|$)/;

export function checkCertificates(node: string, state: CertificateState, nowWall: number): Finding[] {
  const { validities, unsuitable, reloadProblem } = state;
  if (validities.length === 0) return [];
  const { ok, warning, error } = findingsOf('certificates', node);
  const problems = unsuitable.map((problem) => error(problem, `replace the certificate: ${RENEW}`));
  if (reloadProblem !== null) {
    const text = `the node keeps its previous certificates: ${reloadProblem}`;
    problems.push(error(text, 'correct the files before the next restart of the node'));
  }
  for (const { file, fromWall, untilWall } of validities) {
    const leftMs = untilWall - nowWall;
    if (leftMs <= 0) {
      const action = `renew or remove it, and restart no node until then: ${RENEW}`;
      problems.push(error(`${file}: a certificate expired ${roughly(-leftMs)} ago`, action));
    } else if (expiresSoon(fromWall, untilWall, nowWall)) {
      problems.push(warning(`${file}: a certificate expires in ${roughly(leftMs)}`, `renew it: ${RENEW}`));
    }
  }
  const firstWall = Math.min(...validities.map(({ untilWall }) => untilWall));
  return orElse(problems, ok(`valid for ${roughly(firstWall - nowWall)}`));
}

/**
 * Finds files that Kubernetes has mounted with `subPath`. Such a mount is bound to one version of its Secret.
 *
 * @param files absolute paths without symbolic links, by the name of their setting
 * @param mountInfo content of /proc/self/mountinfo
 */
export function checkMounts(node: string, files: ReadonlyMap<string, string>, mountInfo: string): Finding[] {
  const mounts = mountInfo.split('\n').flatMap((line) => {
    const [, , , root, point] = line.split(' ');
    if (root === undefined || point === undefined) return [];
    // The kernel writes blanks and backslashes as octal escapes.
    return {
      root,
      point: point.replace(/\\([0-7]{3})/g, (_, code) => String.fromCharCode(Number(`0o${code}`))),
    };
  });
  const frozen = [...files].filter(([, path]) => {
    const mount = mounts.findLast(({ point }) => `${path}/`.startsWith(`${point}/`));
    return mount !== undefined && VERSION_FOLDER.test(mount.root);
  });
  if (frozen.length === 0) return [];
  return [
    findingsOf('certificates', node).warning(
      `mounted with subPath, so updates never reach the node: ${frozen.map(([setting]) => setting).join(', ')}`,
      'mount the whole Secret as a folder',
    ),
  ];
}

export function checkAccess(node: string, mode: AccessMode, insecure: boolean): Finding[] {
  const { ok, warning } = findingsOf('access', node);
  if (!insecure) return [ok(mode === 'enforce' ? 'enforced' : 'no credentials, only callers on loopback')];
  const effect = {
    off: 'every program that reaches the ports can read and change all jobs',
    count: 'the node has credentials, but executes unauthorised calls',
    enforce: 'the node checks callers, but accepts plain text, also from nodes',
  }[mode];
  return [warning(`--insecure: ${effect}`, 'follow docs/operating/move-to-tls.md, which removes the flag')];
}
