import type { VNode } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { connection } from '../connection.js';
import { CommandLine } from '../parts/copy.js';
import { Dialog } from '../parts/dialog.js';
import { Icon } from '../parts/icon.js';
import { Store, useStore } from '../store.js';
import type { Action } from './catalog.js';
import { perform } from './outcomes.js';

/** The open dialog. It is outside the page, so that it stays if the row of its button disappears. */
const opened = new Store<{ readonly confirm: Action } | { readonly commands: readonly Action[] } | null>(
  null,
);
const close = (): void => opened.set(null);

/** `withCommands` adds a button that shows the commands without performing anything. */
export function ActionButtons({
  actions,
  withCommands,
}: {
  actions: readonly Action[];
  withCommands?: boolean;
}): VNode | null {
  const isLive = useStore(connection.link).phase === 'live';
  if (actions.length === 0) return null;
  const begin = (action: Action, clicks: number): void => {
    // The node may answer between the two clicks of a double click.
    if (clicks > 1) return;
    if (action.consequence === undefined) void perform(action);
    else opened.set({ confirm: action });
  };
  return (
    <div class="row">
      {actions.map((action, index) => (
        // With the position as the key, the focus stays on a button that changes from Pause to Resume.
        <button
          key={index}
          type="button"
          title={action.title}
          disabled={!isLive}
          onClick={(event) => begin(action, event.detail)}
        >
          {action.label}
        </button>
      ))}
      {withCommands && (
        <button
          type="button"
          class="quiet"
          title="Show as commands"
          aria-label="Show as commands"
          onClick={() => opened.set({ commands: actions })}
        >
          <Icon name="terminal" />
        </button>
      )}
    </div>
  );
}

export function ActionDialog(): VNode | null {
  const dialog = useStore(opened);
  useEffect(() => close, []);
  if (dialog === null) return null;
  if ('confirm' in dialog) return <Confirmation action={dialog.confirm} />;
  return (
    <Dialog title="Actions as commands" onClose={close} withCloseButton>
      {dialog.commands.map(
        ({ title, command }) => command && <CommandLine key={title} label={title} of={command} />,
      )}
    </Dialog>
  );
}

function Confirmation({ action }: { action: Action }): VNode {
  const [typed, setTyped] = useState('');
  const confirm = (event: Event): void => {
    event.preventDefault();
    close();
    void perform(action);
  };
  return (
    <Dialog title={`${action.title}?`} description={action.consequence} onClose={close}>
      <form class="stack" onSubmit={confirm}>
        {action.typed !== undefined && (
          <label>
            <span>
              Type <strong>{action.typed}</strong> to confirm
            </span>
            <input
              autocomplete="off"
              autocapitalize="off"
              spellcheck={false}
              onInput={(event) => setTyped(event.currentTarget.value)}
            />
          </label>
        )}
        <div class="row choices">
          <button type="button" onClick={close}>
            Go back
          </button>
          <button
            type="submit"
            class={action.destroys ? 'primary bad' : 'primary'}
            disabled={typed.trim() !== (action.typed ?? '').trim()}
          >
            {action.label}
          </button>
        </div>
      </form>
      {action.command && <CommandLine label="The same as a command" of={action.command} />}
    </Dialog>
  );
}
