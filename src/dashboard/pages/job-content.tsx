import type { VNode } from 'preact';
import { useEffect, useMemo, useState } from 'preact/hooks';
import { capitalized } from '../../live/phrases.js';
import { LIMITS } from '../../live/protocol.js';
import type { JobDetail } from '../../live/view-types.js';
import { connection } from '../connection.js';
import { bytes } from '../format.js';
import { CommandLine, CopyButton } from '../parts/copy.js';
import { Card } from '../parts/layout.js';
import { useWelcome } from '../view.js';

/** Largest content that the page shows, and that it downloads, bytes. A download is collected in memory. */
const SHOWN_MAX = 1_048_576;
const DOWNLOAD_MAX = 268_435_456;
/** Pause between two parts, ms. A payload and a result together stay below the node's limit of messages. */
const PAUSE_MS = 3_000 / LIMITS.messagesPerSecond;

interface ContentProps {
  readonly job: JobDetail;
  readonly part: 'payload' | 'result';
}

/** The payload or result of a job. It is read from the node only on request. */
export function JobContent({ job, part }: ContentProps): VNode {
  const { bytes: size, contentType } = job[part]!;
  const { payloads } = useWelcome();
  const [shown, setShown] = useState<{ text: string; isHex: boolean } | null>(null);
  const [loaded, setLoaded] = useState<number | null>(null);
  const [failure, setFailure] = useState('');
  const leaving = useMemo(() => new AbortController(), []);
  useEffect(() => () => leaving.abort(), []);
  const load = async (then: (content: Blob) => unknown): Promise<void> => {
    if (loaded !== null) return;
    setFailure('');
    await read({ job, part }, leaving.signal, setLoaded).then(then, (error: Error) =>
      setFailure(error.message),
    );
    setLoaded(null);
  };
  const toggle = (): unknown =>
    shown ? setShown(null) : load(async (content) => setShown(decoded(await content.arrayBuffer())));
  const isReadable = payloads && size <= DOWNLOAD_MAX;
  return (
    <Card
      title={capitalized(part)}
      tools={
        isReadable &&
        size > 0 && (
          <div class="row">
            {shown && <CopyButton text={shown.text} what={part} />}
            <button
              type="button"
              class="quiet"
              aria-label={`Download ${part}`}
              onClick={() => load((content) => save(content, `${job.id}.${part}`))}
            >
              Download
            </button>
            {size <= SHOWN_MAX && (
              <button type="button" aria-label={`${shown ? 'Hide' : 'Show'} ${part}`} onClick={toggle}>
                {shown ? 'Hide' : 'Show'}
              </button>
            )}
          </div>
        )
      }
    >
      <div class="card-body stack">
        <small>
          {loaded !== null && `Loaded ${bytes(loaded)} of `}
          {[bytes(size), contentType, shown?.isHex && 'not UTF-8, shown in hexadecimal']
            .filter(Boolean)
            .join(' · ')}
        </small>
        {failure !== '' && (
          <p class="bad" role="alert">
            {capitalized(failure)}
          </p>
        )}
        {shown && (
          // biome-ignore lint/a11y/noNoninteractiveTabindex: the keyboard must be able to scroll the text
          <pre class="text" tabIndex={0}>
            {shown.text}
          </pre>
        )}
        {!isReadable && (
          <CommandLine
            label={payloads ? 'Too large for a browser' : `This node sends no ${part}s to browsers`}
            of={{ name: 'jobs get', args: [job.id], flags: { [part]: true, namespace: job.namespace } }}
          />
        )}
      </div>
    </Card>
  );
}

/** Reads all parts. The type of the result is never that of the job, so a browser cannot render it as a page. */
async function read(
  { job, part }: ContentProps,
  signal: AbortSignal,
  onProgress: (bytes: number) => void,
): Promise<Blob> {
  const parts: BlobPart[] = [];
  for (let offset = 0; ; ) {
    onProgress(offset);
    const answer = await connection.ask({ do: part, namespace: job.namespace, job: job.id, offset });
    signal.throwIfAborted();
    if ('error' in answer) throw new Error(answer.error.message);
    const { base64, next } = answer.done.part!;
    parts.push(Uint8Array.from(atob(base64), (character) => character.charCodeAt(0)));
    if (next === null) return new Blob(parts, { type: 'application/octet-stream' });
    offset = next;
    await new Promise((resolve) => setTimeout(resolve, PAUSE_MS));
  }
}

function decoded(content: ArrayBuffer): { text: string; isHex: boolean } {
  try {
    return { text: new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(content), isHex: false };
  } catch {
    return {
      text: Array.from(new Uint8Array(content), (byte) => byte.toString(16).padStart(2, '0')).join(' '),
      isHex: true,
    };
  }
}

function save(content: Blob, name: string): void {
  const href = URL.createObjectURL(content);
  Object.assign(document.createElement('a'), { href, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(href), 60_000);
}
