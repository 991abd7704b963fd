/** Style sheets are imported for their effect. The build collects them in one file. */
declare module '*.css';

/** The part of noVNC's API that the graphical console uses. The package has no types. */
declare module '@novnc/novnc' {
  // biome-ignore lint/style/noDefaultExport: noVNC has only this export
  export default class RFB extends EventTarget {
    constructor(parent: HTMLElement, channel: WebSocket);
    scaleViewport: boolean;
    background: string;
    /** Without `down`, the key is pressed and released. */
    sendKey(keysym: number, code: string, down?: boolean): void;
    sendCtrlAltDel(): void;
    focus(options?: FocusOptions): void;
    disconnect(): void;
  }
}
