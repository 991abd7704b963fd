/** One open console with its toolbar. */
import { useSignal } from '@preact/signals';
import type { ComponentChildren } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import { Badge } from '../components/badge.tsx';
import { Button } from '../components/button.tsx';
import { closeDialog, Dialog, openDialog } from '../components/dialog.tsx';
import { TextArea } from '../components/fields.tsx';
import { Notice } from '../components/states.tsx';
import { toast } from '../components/toast.tsx';
import { type ConsoleKind, type ConsoleState, type Display, keepConnected } from './connection.ts';
import { untypable } from './keystrokes.ts';

const displays = { vnc: () => import('./vnc-display.ts'), serial: () => import('./serial-display.ts') };
const phases = {
  connecting: ['Connecting', 'info'],
  connected: ['Connected', 'ok'],
  waiting: ['Waiting for the instance', 'neutral'],
  ended: ['Disconnected', 'bad'],
} as const;

function PasteDialog({ display, kind }: { readonly display: Display; readonly kind: ConsoleKind }) {
  const text = useSignal('');
  const missing = kind === 'vnc' ? untypable(text.value) : [];
  function submit(): void {
    closeDialog();
    setTimeout(() => display.focus());
    display.type(text.value).catch((error: Error) => toast(error.message, 'bad'));
  }
  const footer = (
    <Button submit kind="primary" disabled={text.value === '' || missing.length > 0}>
      Type
    </Button>
  );
  return (
    <Dialog title="Paste text" footer={footer} onSubmit={submit}>
      <TextArea
        label="Text"
        rows={6}
        value={text}
        hint={`A line break is typed as Enter.${kind === 'vnc' ? ' The guest must use the US keyboard layout.' : ''}`}
        error={
          missing.length > 0 && `These characters are not on a US keyboard: ${missing.slice(0, 20).join(' ')}`
        }
      />
    </Dialog>
  );
}

function CtrlAltDelDialog({ display }: { readonly display: Display }) {
  function submit(): void {
    closeDialog();
    display.sendCtrlAltDel?.();
  }
  return (
    <Dialog
      title="Send Ctrl+Alt+Del"
      onSubmit={submit}
      footer={
        <Button submit kind="primary">
          Send
        </Button>
      }
    >
      <p>Most Linux guests reboot when they receive these keys.</p>
    </Dialog>
  );
}

function useConsole(name: string, kind: ConsoleKind) {
  const screen = useRef<HTMLDivElement>(null);
  const [open, setOpen] = useState<{ display?: Display; state: { value: ConsoleState } }>({
    state: { value: { phase: 'connecting', reason: '' } },
  });
  useEffect(() => {
    const left = new AbortController();
    displays[kind]()
      .then(({ createDisplay }) => {
        if (left.signal.aborted) return;
        const display = createDisplay(screen.current!);
        const { state, stop } = keepConnected(name, kind, display);
        left.signal.addEventListener('abort', () => {
          display.dispose();
          stop();
        });
        setOpen({ display, state });
      })
      .catch((error) =>
        setOpen({ state: { value: { phase: 'ended', reason: `The console cannot be loaded: ${error}` } } }),
      );
    return () => left.abort();
  }, [name, kind]);
  return { screen, display: open.display, ...open.state.value };
}

interface Props {
  readonly name: string;
  readonly kind: ConsoleKind;
  /** Shown at the start of the toolbar. */
  readonly children: ComponentChildren;
}

export function ConsoleView({ name, kind, children }: Props) {
  const { screen, display, phase, reason } = useConsole(name, kind);
  const frame = useRef<HTMLElement>(null);
  const focus_button = useRef<HTMLButtonElement>(null);
  const live = phase === 'connected' ? display : undefined;
  // A console takes every key, Tab too, so keyboard users need a way out.
  function leaveOnShortcut(event: KeyboardEvent): void {
    if (event.key !== 'Escape' || !event.shiftKey) return;
    event.stopPropagation();
    event.preventDefault();
    focus_button.current?.focus();
  }
  const toggleFullScreen = () =>
    document.fullscreenElement ? document.exitFullscreen() : frame.current?.requestFullscreen();
  return (
    <section class="card console" ref={frame} aria-label="Console">
      <div class="card-head">
        <div class="row">
          {children}
          <span role="status">
            <Badge tone={phases[phase][1]}>{phases[phase][0]}</Badge>
          </span>
        </div>
        <div class="row">
          <Button
            small
            disabled={!live}
            onClick={() => openDialog(<PasteDialog display={live!} kind={kind} />)}
          >
            Paste text
          </Button>
          {kind === 'vnc' && (
            <Button small disabled={!live} onClick={() => openDialog(<CtrlAltDelDialog display={live!} />)}>
              Ctrl+Alt+Del
            </Button>
          )}
          {document.fullscreenEnabled && (
            <Button small onClick={toggleFullScreen}>
              Full screen
            </Button>
          )}
        </div>
      </div>
      {reason && phase !== 'connecting' && (
        <Notice tone={phase === 'ended' ? 'bad' : 'info'}>{reason}</Notice>
      )}
      <div class="console-screen" onKeyDownCapture={leaveOnShortcut}>
        <div ref={screen} />
      </div>
      <div class="console-foot hint">
        <button type="button" class="button quiet small" ref={focus_button} onClick={() => display?.focus()}>
          Type into the console
        </button>
        Shift+Esc leaves it.{kind === 'serial' && ' If the screen is empty, press Enter.'}
      </div>
    </section>
  );
}
