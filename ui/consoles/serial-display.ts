/** The serial console, drawn by xterm.js. */
import { FitAddon } from '@xterm/addon-fit';
import { Terminal } from '@xterm/xterm';
import '@xterm/xterm/css/xterm.css';
import type { Display } from './connection.ts';
import { createStyledDocument } from './styled-document.ts';

/** The server accepts frames of up to 64 KiB. */
const frame_bytes = 16 * 1024;
/** Output beyond this backlog is dropped, so that a guest cannot exhaust the browser's memory. */
const max_backlog_bytes = 8 * 1024 * 1024;

const refusal_wait_ms = 300;

export function createDisplay(parent: HTMLElement): Display {
  const styled = createStyledDocument();
  const style = getComputedStyle(parent);
  const terminal = new Terminal({
    documentOverride: styled.document,
    fontFamily: style.getPropertyValue('--mono'),
    fontSize: 14,
    scrollback: 5_000,
    theme: { background: style.getPropertyValue('--screen'), foreground: '#e4e8ee' },
    // Without this, a guest could show a link whose text hides its target.
    linkHandler: { activate: () => undefined },
  });
  const fit = new FitAddon();
  terminal.loadAddon(fit);
  styled.during(() => terminal.open(parent));
  const observer = new ResizeObserver(() => fit.fit());
  observer.observe(parent);

  let socket: WebSocket | undefined;
  let backlog_bytes = 0;
  terminal.onData((text) => {
    const bytes = new TextEncoder().encode(text);
    if (socket?.readyState !== WebSocket.OPEN) return;
    for (let at = 0; at < bytes.length; at += frame_bytes) socket.send(bytes.subarray(at, at + frame_bytes));
  });
  function show({ data }: MessageEvent<ArrayBuffer>): void {
    if (backlog_bytes > max_backlog_bytes) return;
    backlog_bytes += data.byteLength;
    terminal.write(new Uint8Array(data), () => (backlog_bytes -= data.byteLength));
  }
  return {
    attach(next, onReady) {
      socket = next;
      // The server refuses a console by closing the socket right after the handshake.
      const confirm = () => next.readyState === WebSocket.OPEN && onReady();
      socket.addEventListener('open', () => setTimeout(confirm, refusal_wait_ms));
      socket.addEventListener('message', show);
    },
    type: async (text) => terminal.paste(text),
    focus: () => terminal.focus(),
    dispose() {
      socket?.removeEventListener('message', show);
      observer.disconnect();
      terminal.dispose();
      styled.dispose();
    },
  };
}
