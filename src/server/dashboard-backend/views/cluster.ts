import { TOKEN_PREFIX } from '../../../cluster/state/access/names.js';
import type { Core } from '../../../cluster/state/interface.js';
import { cut } from '../../../shared/base/text/phrases.js';
import { canLose, checkRestart } from '../../health/restart-check.js';
import { conditionText } from '../../health/rules.js';
import type { ClusterDetail } from '../view-types.js';
import type { ViewContext } from './context.js';

const TOKENS_SHOWN = 100;
const GRANTS_SHOWN = 5;
const RECORDS_SHOWN = 20;
const TARGET_LENGTH = 500;

export function cluster({ source, core, board, audience }: ViewContext): ClusterDetail {
  const { id, name, leader, term, members, featureLevel, hashDisagreement } = board.cluster!;
  const commit = Math.max(...members.map(({ commitIndex }) => commitIndex));
  const facts = { leader, hashDisagreement: hashDisagreement ?? '', nodes: members };
  return {
    id,
    name,
    leader,
    term,
    canLose: canLose(members),
    nodes: members.map((member) => {
      const { name, role, condition, version, grpc, http, logBytes, reachable, appliedIndex } = member;
      const { diskFreeBytes = -1, certificateExpiresAt = 0 } = board.reports.of(name) ?? {};
      const canLead = leader !== '' && name !== leader && condition === 'serving';
      return {
        name,
        role,
        condition,
        conditionText: conditionText(member, leader !== ''),
        version,
        grpc,
        http,
        lag: reachable ? Math.max(0, commit - appliedIndex) : null,
        logBytes,
        diskLow: source.isDiskLow(name),
        diskFreeBytes: diskFreeBytes < 0 ? null : diskFreeBytes,
        certificateExpiresAt,
        restart: checkRestart(facts, name),
        actions: canLead ? audience.offer('administer', null, 'transfer') : [],
      };
    }),
    featureLevel: { level: featureLevel.level, next: featureLevel.next, waitsFor: featureLevel.waitsFor },
    limits: board.limits,
    accessMode: audience.mode,
    access: audience.managesAccess ? accessOf(core) : null,
  };
}

function accessOf({ access }: Core): ClusterDetail['access'] {
  const tokens = access.tokens.all();
  const rows = tokens.slice(0, TOKENS_SHOWN).map(({ name, keys, lastUsedWall }) => {
    const all = access.grantsOf(TOKEN_PREFIX + name);
    const grants = all
      .slice(0, GRANTS_SHOWN)
      .map(({ role, namespace, fn }) => `${role} of ${fn} in ${namespace}`);
    if (all.length > GRANTS_SHOWN) grants.push(`${all.length - GRANTS_SHOWN} more`);
    return { name, grants, expiresAt: keys[0]!.expiresWall, lastUsedAt: lastUsedWall };
  });
  const audit = access.audit
    .list(0, Number.POSITIVE_INFINITY)
    .slice(-RECORDS_SHOWN)
    .reverse()
    .map(({ wall, principal, action, target, outcome }) => ({
      at: wall,
      principal,
      action,
      target: cut(target, TARGET_LENGTH),
      outcome,
    }));
  return { tokens: { rows, total: tokens.length }, audit };
}
