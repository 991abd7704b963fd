/** Modal dialogs. One is open at a time, and the browser keeps the focus inside it. */
import { signal } from '@preact/signals';
import { type ComponentChildren, Fragment } from 'preact';
import { useId, useLayoutEffect, useRef } from 'preact/hooks';
import { SilentNode } from '../shell/silent-node.tsx';
import { Button } from './button.tsx';

const current = signal<{ readonly key: number; readonly content: ComponentChildren } | null>(null);
let opened = 0;

export function openDialog(content: ComponentChildren): void {
  opened += 1;
  current.value = { key: opened, content };
}

export function closeDialog(): void {
  current.value = null;
}

export const DialogHost = () =>
  current.value && <Fragment key={current.value.key}>{current.value.content}</Fragment>;

interface Props {
  readonly title: string;
  readonly footer?: ComponentChildren;
  readonly onSubmit?: () => unknown;
  readonly children: ComponentChildren;
}

export function Dialog({ title, footer, onSubmit, children }: Props) {
  const element = useRef<HTMLDialogElement>(null);
  const id = useId();
  useLayoutEffect(() => {
    const dialog = element.current!;
    const opener = document.activeElement as HTMLElement | null;
    dialog.showModal();
    dialog.querySelector<HTMLElement>('input, select, textarea, button.primary:enabled')?.focus();
    return () => {
      dialog.close();
      opener?.focus();
    };
  }, []);
  return (
    <dialog ref={element} aria-labelledby={id} onCancel={closeDialog}>
      <form
        onSubmit={(event) => {
          event.preventDefault();
          onSubmit?.();
        }}
      >
        <div class="dialog-head">
          <h2 id={id}>{title}</h2>
          <Button kind="quiet" icon="close" label="Close the dialog" onClick={closeDialog} />
        </div>
        <div class="dialog-body">
          {/* The links of the page behind a dialog cannot be clicked. */}
          <SilentNode />
          {children}
        </div>
        {footer && <div class="dialog-foot">{footer}</div>}
      </form>
    </dialog>
  );
}
