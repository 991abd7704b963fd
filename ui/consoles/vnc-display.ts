/** The graphical console, drawn by noVNC. */
import RFB from '@novnc/novnc';
import { sleep } from '../api/client.ts';
import type { Display } from './connection.ts';
import { keystrokesOf } from './keystrokes.ts';

const shift_keysym = 0xffe1;
/** An emulated keyboard has a small buffer, and drops keys that arrive faster than the guest reads them. */
const key_pause_ms = 25;

export function createDisplay(parent: HTMLElement): Display {
  let connected: RFB | null = null;
  let had_focus = false;
  return {
    attach(socket, onReady) {
      const rfb = new RFB(parent, socket);
      rfb.scaleViewport = true;
      rfb.background = 'transparent';
      rfb.addEventListener('connect', () => {
        connected = rfb;
        // Restore the focus after a reconnection, which has replaced the focused canvas.
        if (had_focus && document.activeElement === document.body) rfb.focus({ preventScroll: true });
        onReady();
      });
      rfb.addEventListener('disconnect', () => {
        if (connected === rfb) connected = null;
        had_focus = true;
      });
    },
    async type(text) {
      const rfb = connected;
      for (const { keysym, code, shift } of keystrokesOf(text)) {
        if (rfb === null || rfb !== connected)
          throw new Error('The console was disconnected before all of the text was typed.');
        if (shift) rfb.sendKey(shift_keysym, 'ShiftLeft', true);
        rfb.sendKey(keysym, code);
        if (shift) rfb.sendKey(shift_keysym, 'ShiftLeft', false);
        await sleep(key_pause_ms);
      }
    },
    sendCtrlAltDel: () => connected?.sendCtrlAltDel(),
    focus: () => connected?.focus({ preventScroll: true }),
    dispose: () => connected?.disconnect(),
  };
}
