/**
 * A Linux guest of `skein-busybox`, as seen on its console. It writes a numbered record to its disk each
 * second, and then reports it.
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ConsoleHistory } from './console-history.ts';
import { until } from './systemd-container.ts';

export function makeGuestImage(path: string): void {
  writeFileSync(path, '');
  truncateSync(path, 40 << 20);
  execFileSync('./create', {
    cwd: join(import.meta.dirname, '../../../src/drivers/os/definitions/skein-busybox'),
    env: { ...process.env, INSTANCE_NAME: 'guest', DISK_COUNT: '1', DISK_0_PATH: path },
    timeout: 120_000,
  });
}

export class CountingGuest {
  readonly name: string;
  readonly #history: ConsoleHistory;
  #taken_lines = 0;

  constructor(name: string, history: ConsoleHistory) {
    this.name = name;
    this.#history = history;
  }

  #records(): readonly { readonly host: string; readonly number: number }[] {
    this.#history.read();
    return this.#history.lines.flatMap(({ host, text }) =>
      /^COUNT \d+$/.test(text) ? { host, number: Number(text.slice(6)) } : [],
    );
  }

  /**
   * Waits for further records, checks that none was ever lost, and resolves to the host that the guest runs
   * on.
   */
  async writes(): Promise<string> {
    const before = this.#records().length;
    await until(`${this.name} to write records`, async () => this.#records().length >= before + 2, 240_000);
    const records = this.#records();
    // After a boot the guest continues from the last record on its disk, so it would repeat the number of a
    // lost record.
    const repeated = records.filter(({ number }, at) => at > 0 && number <= records[at - 1]!.number);
    assert.deepEqual(repeated, [], `${this.name} has lost records`);
    assert.deepEqual(
      this.#history.lines.filter(({ text }) => text.includes('COUNT-FAILED')),
      [],
    );
    return records.at(-1)!.host;
  }

  /**
   * Returns the guest's boots (`up`) and its reactions to the power button (`powers off`) since the last
   * call.
   */
  takeEvents(): readonly string[] {
    this.#history.read();
    const lines = this.#history.lines.slice(this.#taken_lines);
    this.#taken_lines += lines.length;
    return lines.flatMap(({ text }) => /SKEIN-GUEST guest (up|powers off)/.exec(text)?.[1] ?? []);
  }
}
