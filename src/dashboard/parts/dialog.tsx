import type { ComponentChildren, VNode } from 'preact';
import { useId, useLayoutEffect, useRef } from 'preact/hooks';

interface DialogProps {
  readonly title: string;
  readonly description?: string;
  readonly onClose: () => void;
  readonly withCloseButton?: boolean;
  readonly children: ComponentChildren;
}

/** A modal dialog that is open while it is rendered. The browser keeps the focus in it, and restores the focus afterwards. */
export function Dialog({ title, description, onClose, withCloseButton, children }: DialogProps): VNode {
  const dialog = useRef<HTMLDialogElement>(null);
  const id = useId();
  useLayoutEffect(() => {
    const element = dialog.current!;
    element.showModal();
    element.addEventListener('close', onClose);
    addEventListener('hashchange', onClose);
    return () => {
      removeEventListener('hashchange', onClose);
      element.removeEventListener('close', onClose);
      element.close();
    };
  }, []);
  return (
    <dialog ref={dialog} aria-labelledby={id} aria-describedby={description && `${id}-text`}>
      <div class="stack">
        <h2 id={id}>{title}</h2>
        {description && <p id={`${id}-text`}>{description}</p>}
        {children}
        {withCloseButton && (
          <div class="row choices">
            <button type="button" onClick={onClose}>
              Close
            </button>
          </div>
        )}
      </div>
    </dialog>
  );
}
