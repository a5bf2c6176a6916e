import type { VNode } from 'preact';
import type { Problem } from '../../server/dashboard-backend/view-types.js';
import { functionHref, listHref } from '../links.js';
import { href } from '../route.js';
import { Onward, Time, Verdict } from './layout.js';

/** Precedes sentences about the health while the page shows old data. */
export function StateUnknown(): VNode {
  return <Verdict tone="warn">The present state is unknown: the page is not connected to a node.</Verdict>;
}

/** `withLinks` adds a link to the page on which each problem can be resolved. Failed jobs and stuck slots always have one. */
export function Problems({ of, withLinks }: { of: readonly Problem[]; withLinks?: boolean }): VNode {
  return (
    <>
      {of.map(({ kind, severity, text, since, target }, index) => (
        <Verdict
          key={`${kind} ${target === null ? index : functionHref(target)}`}
          tone={severity === 'error' ? 'bad' : 'warn'}
          link={
            kind === 'failed' && target !== null ? (
              <Onward to={listHref('failures', target)}>View failed jobs</Onward>
            ) : kind === 'stuck-slots' || kind === 'drained' ? (
              <Onward to={href('workers')}>View workers</Onward>
            ) : (
              withLinks &&
              kind !== 'quota' &&
              (target === null ? (
                <Onward to={href('cluster')}>View cluster</Onward>
              ) : (
                <Onward to={functionHref(target)}>
                  {kind === 'failing' ? 'View errors' : 'View function'}
                </Onward>
              ))
            )
          }
        >
          {text}{' '}
          {since > 0 && (
            <small>
              Since <Time at={since} precision="minute" />
            </small>
          )}
        </Verdict>
      ))}
    </>
  );
}
