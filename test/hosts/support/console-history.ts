/**
 * Collects a guest's serial console output across hosts and boots. The console logs themselves start over
 * with each boot.
 */
import { closeSync, fstatSync, openSync, readFileSync } from 'node:fs';
import type { SystemdHost } from './systemd-hosts.ts';

interface OpenLog {
  readonly fd: number;
  readonly host: string;
  /** The beginning of a line that is not complete yet. */
  rest: string;
}

export interface ConsoleLine {
  readonly host: string;
  readonly text: string;
}

const poll_ms = 100;

export class ConsoleHistory {
  readonly lines: ConsoleLine[] = [];
  readonly #guest: string;
  readonly #hosts: readonly SystemdHost[];
  /**
   * The open logs, keyed by device and inode. An open file can still be read after its host has powered off.
   */
  readonly #logs = new Map<string, OpenLog>();
  readonly #timer = setInterval(() => this.read(), poll_ms);

  constructor(guest: string, hosts: readonly SystemdHost[]) {
    this.#guest = guest;
    this.#hosts = hosts;
  }

  #open({ container, name }: SystemdHost): void {
    if (container === null) return;
    let fd: number;
    try {
      fd = openSync(`${container.root()}/run/skein/kvm/${this.#guest}/console.log`, 'r');
    } catch {
      // The guest has not run there, or the host is just powering off.
      return;
    }
    const { dev, ino } = fstatSync(fd);
    if (this.#logs.has(`${dev} ${ino}`)) closeSync(fd);
    else this.#logs.set(`${dev} ${ino}`, { fd, host: name, rest: '' });
  }

  read(): void {
    for (const host of this.#hosts) this.#open(host);
    for (const log of this.#logs.values()) {
      const texts = (log.rest + readFileSync(log.fd, 'latin1')).split('\n');
      log.rest = texts.pop() ?? '';
      this.lines.push(...texts.map((text) => ({ host: log.host, text: text.trim() })));
    }
  }

  close(): void {
    clearInterval(this.#timer);
    for (const { fd } of this.#logs.values()) closeSync(fd);
  }
}
