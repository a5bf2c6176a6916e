import type { VNode } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { capitalized } from '../../shared/base/text/phrases.js';
import { connection } from '../connection.js';
import { CommandLine } from '../parts/copy.js';
import { Dialog } from '../parts/dialog.js';
import { Store, useStore } from '../store.js';
import type { Edit, Field, Values } from './edits.js';
import { perform } from './outcomes.js';

/** The open dialog. It keeps the object as it was at the click, and so the revision that the user has seen. */
const opened = new Store<Edit | null>(null);
const close = (): void => opened.set(null);

export function EditButtons({ edits }: { edits: readonly Edit[] }): VNode {
  const isLive = useStore(connection.link).phase === 'live';
  return (
    <>
      {edits.map((edit) => (
        <button
          key={edit.label}
          type="button"
          title={edit.title}
          disabled={!isLive}
          onClick={() => opened.set(edit)}
        >
          {edit.label}
        </button>
      ))}
    </>
  );
}

export function EditDialog(): VNode | null {
  const edit = useStore(opened);
  useEffect(() => close, []);
  return edit && <Form edit={edit} />;
}

/** The change that the values amount to, or else the reason why there is none; '' if nothing was changed. */
function changeOf(edit: Edit, fields: readonly Field[], typed: Values): ReturnType<Edit['change']> | string {
  const changed = fields.filter(({ name, value }) => (typed[name] ?? value) !== value);
  try {
    return changed.length === 0
      ? ''
      : edit.change(Object.fromEntries(changed.map(({ name }) => [name, typed[name]!])));
  } catch (error) {
    return (error as Error).message;
  }
}

function Form({ edit }: { edit: Edit }): VNode {
  const [fields, setFields] = useState<readonly Field[]>([]);
  const [failure, setFailure] = useState('');
  const [typed, setTyped] = useState<Values>({});
  useEffect(() => void edit.fields().then(setFields, (error: Error) => setFailure(error.message)), []);
  const result = failure || changeOf(edit, fields, typed);
  const change = typeof result === 'string' ? null : result;
  const save = (event: Event): void => {
    event.preventDefault();
    if (change === null) return;
    close();
    void perform({ label: edit.label, title: edit.title, check: edit.check, ...change });
  };
  return (
    <Dialog title={edit.title} description={edit.description} onClose={close}>
      <form class="stack" onSubmit={save}>
        <div class="fields">
          {fields.map((field) => (
            <Input
              key={field.name}
              field={field}
              value={typed[field.name] ?? field.value}
              onChange={(value) => setTyped((before) => ({ ...before, [field.name]: value }))}
            />
          ))}
        </div>
        <p class={change ? undefined : 'bad'} role="status">
          {typeof result === 'string' ? capitalized(result) : result.effect}
        </p>
        <div class="row choices">
          <button type="button" onClick={close}>
            Go back
          </button>
          <button type="submit" class="primary" disabled={change === null}>
            {edit.confirm ?? 'Save'}
          </button>
        </div>
      </form>
      {change && <CommandLine label="The same as a command" of={change.command} />}
    </Dialog>
  );
}

function Input(props: { field: Field; value: string; onChange: (value: string) => void }): VNode {
  const { name, label, kind, placeholder } = props.field;
  const common = {
    id: `field-${name}`,
    value: props.value,
    onInput: (event: { currentTarget: { value: string } }) => props.onChange(event.currentTarget.value),
  };
  return (
    <div class={kind === 'lines' ? 'labelled whole' : 'labelled'}>
      <label for={common.id}>
        <small>{label}</small>
      </label>
      {typeof kind !== 'string' ? (
        <select {...common}>
          {kind.map((choice) => (
            <option key={choice} value={choice}>
              {capitalized(choice)}
            </option>
          ))}
        </select>
      ) : kind === 'lines' ? (
        <textarea {...common} rows={10} spellcheck={false} />
      ) : kind === 'text' ? (
        <input {...common} placeholder={placeholder} autocomplete="off" autocapitalize="off" />
      ) : (
        <input {...common} type="datetime-local" max="9999-01-01T00:00" />
      )}
    </div>
  );
}
