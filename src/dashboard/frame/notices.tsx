import type { VNode } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import type { Status } from '../../server/dashboard-backend/view-types.js';
import { capitalized } from '../../shared/base/text/phrases.js';
import { connection, type Link } from '../connection.js';
import { moment } from '../format.js';
import { Icon } from '../parts/icon.js';
import { age, useWelcome } from '../view.js';

/** Shortest time between two announcements for screen readers, ms. */
const ANNOUNCE_MS = 10_000;

/** Bars above each page for a lost connection, a missing leader and another version. */
export function Notices({ link: { phase, refusal }, status }: { link: Link; status?: Status }): VNode {
  const { node, version } = useWelcome();
  const leaderlessSince = phase === 'live' ? (status?.leaderlessSince ?? 0) : 0;
  return (
    <section class="notices" aria-label="Notices">
      {phase === 'lost' && (
        <p class="notice warn">
          <Icon name="warn" />
          Connection to {node} lost. {connection.now > 0 && `Data from ${moment(connection.now)}.`}{' '}
          {capitalized(refusal)}
        </p>
      )}
      {leaderlessSince > 0 && (
        <p class="notice bad">
          <Icon name="bad" />
          No leader for {age(leaderlessSince)}. New jobs are not accepted.
        </p>
      )}
      {(phase === 'outdated' || version !== connection.firstVersion) && (
        <p class="notice accent">
          This node runs {phase === 'outdated' ? 'another version' : `version ${version}`}.
          <button type="button" onClick={() => location.reload()}>
            Reload the page
          </button>
        </p>
      )}
      <Announcement isLive={phase === 'live'} status={status} />
    </section>
  );
}

/** Speaks when a problem begins or ends, not when only its numbers change. */
function Announcement({ isLive, status }: { isLive: boolean; status?: Status }): VNode {
  const problems = status?.problems.slice(0, 3);
  const subject = JSON.stringify([isLive, problems?.map(({ kind, target }) => [kind, target])]);
  const [text, setText] = useState('');
  const spokenAt = useRef(0);
  useEffect(() => {
    if (problems === undefined) return;
    const speak = (): void => {
      spokenAt.current = Date.now();
      setText(
        isLive
          ? problems.map((problem) => problem.text).join(' ') || 'No problems.'
          : 'The page has lost its connection.',
      );
    };
    const timer = setTimeout(speak, Math.max(0, spokenAt.current + ANNOUNCE_MS - Date.now()));
    return () => clearTimeout(timer);
  }, [subject]);
  return (
    <p class="spoken" role="status">
      {text}
    </p>
  );
}
