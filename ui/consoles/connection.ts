/** Keeps a console connected. It reconnects when the guest migrates or restarts, and when the link breaks. */
import { signal } from '@preact/signals';
import { path } from '../api/client.ts';

export type ConsoleKind = 'vnc' | 'serial';

export interface ConsoleState {
  readonly phase: 'connecting' | 'connected' | 'waiting' | 'ended';
  /** Why the last connection was closed. */
  readonly reason: string;
}

/** A console's display, which is loaded on demand. */
export interface Display {
  /** Uses a new socket, and calls `onReady` when the user can type. */
  attach(socket: WebSocket, onReady: () => void): void;
  /** Types the text, and stops early if the connection is lost. */
  type(text: string): Promise<void>;
  sendCtrlAltDel?(): void;
  focus(): void;
  dispose(): void;
}

/**
 * The WebSocket close codes after which the console does not reconnect: the user is logged out or lacks the
 * right, or the instance or its console does not exist.
 */
const final_codes = [4401, 4403, 4404, 4409];
const not_running = 4001;

export function keepConnected(name: string, kind: ConsoleKind, display: Display) {
  const state = signal<ConsoleState>({ phase: 'connecting', reason: '' });
  const url = `${location.origin.replace('http', 'ws')}${path`/skein/v1/instances/${name}/console/${kind}`}`;
  const stopped = new AbortController();
  let socket: WebSocket;
  let timer: ReturnType<typeof setTimeout> | undefined;

  function onClose({ code, reason }: CloseEvent): void {
    const final = final_codes.includes(code);
    state.value = { phase: final ? 'ended' : code === not_running ? 'waiting' : 'connecting', reason };
    if (!final) timer = setTimeout(connect, code === not_running ? 2_000 : 700);
  }

  function connect(): void {
    socket = new WebSocket(url);
    socket.binaryType = 'arraybuffer';
    socket.addEventListener('close', onClose, stopped);
    display.attach(socket, () => (state.value = { phase: 'connected', reason: '' }));
  }

  connect();
  return {
    state,
    stop(): void {
      stopped.abort();
      clearTimeout(timer);
      socket.close();
    },
  };
}
