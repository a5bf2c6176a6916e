import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { LIMITS } from '../../server/dashboard-backend/protocol.js';
import { capitalized } from '../../shared/base/text/phrases.js';
import { connection, type Link } from '../connection.js';
import { ShellLine } from '../parts/copy.js';
import { Card, Heading } from '../parts/layout.js';

/** The whole page while no node has accepted the user. */
export function Entrance({ link: { phase, refusal, isFirstVisit } }: { link: Link }): VNode {
  if (phase === 'connecting')
    return (
      <main class="entrance" aria-busy="true">
        <p class="empty muted">Connecting…</p>
      </main>
    );
  return (
    <main class="entrance">
      <img src="icon.svg" alt="" width="40" height="40" />
      {phase === 'sign-in' && (
        <Heading title="Sign in to Gearmesh" lead="Use an API token, an administrator token or a JWT." />
      )}
      {phase === 'outdated' && (
        <Heading title="Reload the page" lead="The node runs another version than this page." />
      )}
      {phase === 'lost' && <Heading title="No connection to the cluster" lead="The page keeps trying." />}
      {refusal !== '' && (
        <p class={isFirstVisit ? 'muted' : 'bad'} role={isFirstVisit ? undefined : 'alert'}>
          {capitalized(refusal)}
        </p>
      )}
      {phase === 'lost' && refusal === '' && (
        <p>
          Check that the node is running. A proxy must pass on WebSockets and the <code>Host</code> header. If
          it changes the header, add <code>{location.host}</code> to the setting <code>dashboard-hosts</code>.
          If the proxy has signed you out, reload the page.
        </p>
      )}
      {phase === 'sign-in' && (
        <>
          <Card>
            <div class="card-body">
              <TokenForm />
            </div>
          </Card>
          <div class="labelled">
            <small>An administrator can create a token for you</small>
            <ShellLine line="gearmesh access token create on-call --role operator --namespace '*'" />
          </div>
        </>
      )}
    </main>
  );
}

export function TokenForm(): VNode {
  const [token, setToken] = useState('');
  const submit = (event: Event): void => {
    event.preventDefault();
    connection.signIn(token.trim());
  };
  return (
    <form class="stack" onSubmit={submit}>
      <input hidden autocomplete="username" value="token" />
      <label>
        Token
        <input
          ref={focus}
          type="password"
          required
          autocomplete="current-password"
          maxLength={LIMITS.messageBytes / 2}
          onInput={(event) => setToken(event.currentTarget.value)}
        />
      </label>
      {!isSecureContext && (
        <p class="warn">This connection has no TLS. Others on the network can read the token.</p>
      )}
      <button type="submit" class="primary">
        Sign in
      </button>
      <small>The token stays in this tab until you close it or sign out.</small>
    </form>
  );
}

function focus(input: HTMLInputElement | null): void {
  input?.focus();
}
