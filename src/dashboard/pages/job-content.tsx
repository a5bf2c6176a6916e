import type { VNode } from 'preact';
import { useEffect, useLayoutEffect, useMemo, useState } from 'preact/hooks';
import type { JobDetail } from '../../server/dashboard-backend/view-types.js';
import { capitalized, roughSize } from '../../shared/base/text/phrases.js';
import { decoded, readContent } from '../content.js';
import { CommandLine, CopyButton } from '../parts/copy.js';
import { Card } from '../parts/layout.js';
import { useWelcome } from '../view.js';

/** Largest content that the page shows, and that it downloads, bytes. A download is collected in memory. */
const SHOWN_MAX = 1_048_576;
const DOWNLOAD_MAX = 268_435_456;

interface ContentProps {
  readonly job: JobDetail;
  readonly part: 'payload' | 'result' | 'checkpoint';
}

/** The payload, result or checkpoint of a job. It is read from the node only on request. */
export function JobContent({ job, part }: ContentProps): VNode {
  const { bytes: size, contentType } = job[part]!;
  const { payloads } = useWelcome();
  const [shown, setShown] = useState<{ text: string; isHex: boolean } | null>(null);
  const [loaded, setLoaded] = useState<number | null>(null);
  const [failure, setFailure] = useState('');
  const leaving = useMemo(() => new AbortController(), []);
  useEffect(() => () => leaving.abort(), []);
  // An update of a waiting job may have replaced the content.
  useLayoutEffect(() => {
    if (job.state === 'scheduled' || job.state === 'queued') setShown(null);
  }, [job.revision]);
  const load = async (then: (content: Blob) => unknown): Promise<void> => {
    if (loaded !== null) return;
    setFailure('');
    await readContent(job, { do: part }, leaving.signal, setLoaded).then(then, (error: Error) =>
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
          {loaded !== null && `Loaded ${roughSize(loaded)} of `}
          {[roughSize(size), contentType, shown?.isHex && 'not UTF-8, shown in hexadecimal']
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
            of={{
              name: 'jobs get',
              args: [job.id],
              flags: { [part === 'checkpoint' ? 'json' : part]: true, namespace: job.namespace },
            }}
          />
        )}
      </div>
    </Card>
  );
}

function save(content: Blob, name: string): void {
  const href = URL.createObjectURL(content);
  Object.assign(document.createElement('a'), { href, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(href), 60_000);
}
