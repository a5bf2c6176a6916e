import type { VNode } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { type Command, commandLine } from '../../shared/base/text/command-line.js';
import { useWelcome } from '../view.js';

/** Time for which a button shows the outcome of copying, ms. */
const SHOWN_MS = 2_000;

/** Puts a text on the clipboard. Returns false if the browser refuses. */
async function copy(text: string): Promise<boolean> {
  if (navigator.clipboard !== undefined)
    return navigator.clipboard.writeText(text).then(
      () => true,
      () => false,
    );
  // Pages without TLS have no `navigator.clipboard`, except on loopback.
  const fill = (event: ClipboardEvent): void => {
    event.clipboardData?.setData('text/plain', text);
    event.preventDefault();
  };
  document.addEventListener('copy', fill);
  const isCopied = document.execCommand('copy');
  document.removeEventListener('copy', fill);
  return isCopied;
}

/** `what` completes the name of the button for screen readers. */
export function CopyButton({ text, what }: { text: string; what: string }): VNode {
  const [label, setLabel] = useState('Copy');
  useEffect(() => {
    const timer = setTimeout(() => setLabel('Copy'), SHOWN_MS);
    return () => clearTimeout(timer);
  }, [label]);
  return (
    <button
      type="button"
      class="quiet"
      aria-label={`${label} ${what}`}
      onClick={async () => setLabel((await copy(text)) ? 'Copied' : 'Could not copy')}
    >
      {label}
    </button>
  );
}

/** A line for a shell. It wraps between words, but neither within a flag nor before its value. */
export function ShellLine({ line }: { line: string }): VNode {
  return (
    <div class="command">
      <code>
        {line.split(/(?<!--[\w-]+)( +)/).map((part, index) =>
          index % 2 === 0 ? (
            <span key={index} class="word">
              {part}
            </span>
          ) : (
            part
          ),
        )}
      </code>
      <CopyButton text={line} what="command" />
    </div>
  );
}

/**
 * A command for this cluster. It names the endpoint, because the environment of the shell may name another cluster. Its label names
 * the environment variables that the command needs.
 */
export function CommandLine({ label, of }: { label: string; of: Command }): VNode {
  const { cli } = useWelcome();
  const needs = [cli.needsToken && 'GEARMESH_TOKEN', cli.tls && 'GEARMESH_TLS_CA']
    .filter(Boolean)
    .join(' and ');
  return (
    <div class="labelled">
      <small>
        {label}
        {needs && ` (needs ${needs})`}
      </small>
      <ShellLine line={commandLine(of, { endpoint: cli.endpoint })} />
    </div>
  );
}
