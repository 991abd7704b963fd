/**
 * Manages the Xen domain of one guest, across all of the guest's reboots. Changes are serialized. A new
 * domain is always created paused.
 */

import { execFileSync } from 'node:child_process';
import { constants, openSync } from 'node:fs';
import { readFile, rm, writeFile } from 'node:fs/promises';
import { Socket } from 'node:net';
import type { Readable } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import { createTurns } from '../../../../runtime/turns.ts';
import { decodeText } from '../../../../text/decode.ts';
import type { NicSpec } from '../../../network/types.ts';
import type { GuestSpec } from '../../types.ts';
import { readRecord, replaceFile, type XenFiles, type XenRecord, type XenStatus } from '../guest-files.ts';
import { connectNic, type Networks } from '../nics.ts';
import { command_timeout_ms, type Domain, domainsOf, runTool, xl } from '../xl.ts';
import { xlConfig } from '../xl-config.ts';
import { blockDevice } from './block-devices.ts';
import { ConsoleRelay } from './console-relay.ts';
import { migration_timeout_ms } from './incoming.ts';

/** The timeout for creating a domain, which includes running the boot loader and scrubbing the memory. */
export const create_timeout_ms = 300_000;
const poll_ms = 200;
const reconnect_ms = 5_000;

export class GuestDomain {
  readonly #files: XenFiles;
  readonly #record: XenRecord;
  readonly #networks: Networks;
  readonly #console: ConsoleRelay;
  readonly #turns = createTurns();
  readonly #devices: string[] = [];
  #guest: GuestSpec;
  #status: XenStatus = { state: 'starting' };
  /**
   * Whether this monitor process has paused the domain. Xen counts pauses, and the host's supervisor process
   * (the keeper) may have added its own, so the monitor undoes only the pause that it made.
   */
  #paused = true;
  /**
   * The NICs of a migrated guest that are connected only when it resumes, because they would attract its
   * traffic to this host too early.
   */
  #unconnected: readonly NicSpec[] = [];
  #reconnect: NodeJS.Timeout | undefined;
  #reset_key: string | undefined;
  #check_pending = false;

  constructor(files: XenFiles, record: XenRecord, networks: Networks) {
    this.#files = files;
    this.#record = record;
    this.#networks = networks;
    this.#guest = record.guest;
    this.#console = new ConsoleRelay(files);
  }

  get id(): number {
    if (this.#status.id === undefined) throw new Error(`${this.#guest.name} has no domain yet`);
    return this.#status.id;
  }

  async openDisks(): Promise<void> {
    for (const disk of this.#guest.disks) this.#devices.push(await blockDevice(disk));
  }

  boot(): Promise<void> {
    return this.#inTurn(() => this.#create());
  }

  /**
   * Creates a paused domain from a migration stream. It uses this host's configuration instead of the one in
   * the stream, because the devices differ between hosts.
   */
  restore(stream: Readable): Promise<void> {
    return this.#inTurn(async () => {
      const { config, stream: path } = this.#files;
      await this.#writeConfig();
      await rm(path, { force: true });
      execFileSync('mkfifo', ['--mode=600', path], { timeout: command_timeout_ms });
      // The pipe is opened for reading too, so that the open does not block until xl opens the other end.
      const fd = openSync(path, constants.O_RDWR | constants.O_NONBLOCK);
      const pipe = new Socket({ fd, readable: false });
      stream.on('close', () => pipe.destroy()).pipe(pipe);
      await xl(['restore', '-p', '-e', config, path], migration_timeout_ms);
      this.#unconnected = this.#guest.nics.filter(({ mode }) => this.#networks.get(mode)?.prepare);
      await this.#setUp();
    });
  }

  /** Connects the remaining NICs and unpauses the domain. Resolves with any warnings. */
  resume(): Promise<readonly string[]> {
    return this.#inTurn(async () => {
      const warnings = await this.#connectRest();
      await this.#unpause();
      return warnings;
    });
  }

  /**
   * Pauses a domain that a migration has suspended, so that it does not run when `xl` cancels the suspension.
   */
  pauseSuspended(id: number): Promise<void> {
    return this.#inTurn(async () => {
      if (id !== this.id) throw new Error('the guest rebooted during the migration');
      if (!this.#paused) await xl(['pause', String(id)]);
      this.#paused = true;
      await this.#report({ state: 'paused' });
      if ((await this.#find())?.shutdown !== 'suspend')
        throw new Error('the guest resumed on this host after its state was sent');
    });
  }

  /**
   * Records that `xl save -p` has paused the domain. The monitor is now responsible for undoing that pause.
   */
  notePaused(): Promise<void> {
    return this.#inTurn(async () => {
      const domain = await this.#find();
      if (domain?.paused !== true) throw new Error('xl did not leave the guest paused');
      this.#paused = true;
      await this.#report({ state: 'paused' });
    });
  }

  state(): Promise<'running' | 'paused' | 'lost'> {
    return this.#inTurn(async () => {
      if ((await this.#find())?.shutdown === 'suspend') return 'lost';
      return this.#paused ? 'paused' : 'running';
    });
  }

  reset(key: string): Promise<void> {
    return this.#inTurn(async () => {
      if (key === this.#reset_key || this.#status.id === undefined) return;
      this.#reset_key = key;
      await this.#reboot();
    });
  }

  /** If the domain has shut down, reboots the guest or exits the monitor. */
  async followShutdown(): Promise<void> {
    if (this.#check_pending) return;
    this.#check_pending = true;
    await this.#inTurn(async () => {
      this.#check_pending = false;
      if (this.#status.id === undefined) return;
      // A failure of xl is no reason to end a running guest.
      const domain = await this.#find().catch((error: Error) => {
        console.error(error.message);
        return null;
      });
      if (domain === null) return;
      if (domain === undefined || domain.dying) throw new Error('the domain was destroyed');
      const { shutdown } = domain;
      if (shutdown === null || shutdown === 'suspend') return;
      if (shutdown === 'crash' || shutdown === 'watchdog') throw new Error(`the guest failed (${shutdown})`);
      if (shutdown !== 'poweroff' && this.#guest.hvparams['reboot_behavior'] !== 'exit')
        return await this.#reboot();
      await this.#report({ state: 'shutdown' });
      process.exit(0);
    });
  }

  #inTurn<T>(act: () => Promise<T>): Promise<T> {
    return this.#turns.take('', act);
  }

  /** Resolves with a warning for each NIC that cannot be connected. Those are tried again until they work. */
  async #connectRest(): Promise<readonly string[]> {
    const warnings = new Map<NicSpec, string>();
    for (const nic of this.#unconnected)
      await connectNic(this.#networks, this.#guest, nic, this.id).catch((error: Error) =>
        warnings.set(nic, `${this.#guest.name} may be unreachable on NIC ${nic.index}: ${error.message}`),
      );
    this.#unconnected = [...warnings.keys()];
    clearTimeout(this.#reconnect);
    if (warnings.size > 0)
      this.#reconnect = setTimeout(() => void this.#inTurn(() => this.#connectRest()), reconnect_ms).unref();
    return [...warnings.values()];
  }

  async #find(): Promise<Domain | undefined> {
    return (await domainsOf(this.#guest.uuid))[0];
  }

  async #report(news: Partial<XenStatus>): Promise<void> {
    this.#status = { ...this.#status, ...news };
    await replaceFile(this.#files.status, this.#status);
  }

  async #writeConfig(): Promise<void> {
    this.#guest = (await readRecord(this.#files))?.guest ?? this.#guest;
    const { vnc_bind_address, vnc_password_file } = this.#guest.hvparams;
    const file = vnc_bind_address && vnc_password_file ? String(vnc_password_file) : null;
    const vnc_password = file === null ? '' : await readVncPassword(file);
    if (file !== null && vnc_password === '') throw new Error(`vnc_password_file ${file} is empty`);
    const text = xlConfig(this.#record.hypervisor, this.#guest, { devices: this.#devices, vnc_password });
    await writeFile(this.#files.config, text, { mode: 0o600 });
  }

  async #create(): Promise<void> {
    await this.#writeConfig();
    await xl(['create', '-q', '-p', '-e', this.#files.config], create_timeout_ms);
    this.#unconnected = [];
    await this.#setUp();
  }

  async #setUp(): Promise<void> {
    const guest = this.#guest;
    const id = (await this.#find())?.id;
    if (id === undefined) throw new Error('xl succeeded, but the domain does not exist');
    this.#paused = true;
    for (const nic of guest.nics)
      if (!this.#unconnected.includes(nic)) await connectNic(this.#networks, guest, nic, id);
    const withheld_mib = guest.balloon_setting?.withheld_mib ?? 0;
    if (withheld_mib > 0) await xl(['mem-set', String(id), `${guest.memory_mib - withheld_mib}m`]);
    const tty = this.#record.hypervisor === 'xen-hvm' ? 'serial/0/tty' : 'console/tty';
    this.#console.attach(await storedValue(id, tty));
    const port = guest.hvparams['vnc_bind_address'] ? await storedValue(id, 'console/vnc-port') : '';
    const state = this.#record.paused ? 'paused' : 'starting';
    await this.#report({ id, state, ...(port !== '' && { screen_port: Number(port) }) });
  }

  async #unpause(): Promise<void> {
    if (this.#paused) await xl(['unpause', String(this.id)]);
    this.#paused = false;
    await this.#report({ state: 'running', has_run: true });
  }

  async #reboot(): Promise<void> {
    const was_running = !this.#paused;
    await xl(['destroy', String(this.id)], create_timeout_ms);
    // A write of the old domain must not land after one of the new domain.
    for (let waited_ms = 0; (await this.#find()) !== undefined; waited_ms += poll_ms) {
      if (waited_ms > command_timeout_ms) throw new Error('cannot reboot: the old domain does not go away');
      await sleep(poll_ms);
    }
    await this.#create();
    if (was_running) await this.#unpause();
  }
}

/**
 * Waits for a xenstore value that one of Xen's daemons writes shortly after the domain is created. Returns ''
 * if it does not appear.
 */
async function storedValue(id: number, key: string): Promise<string> {
  for (let tries = 0; tries < 25; tries += 1) {
    const value = await runTool(['xenstore-read', `/local/domain/${id}/${key}`]).catch(() => '');
    if (value.trim() !== '') return value.trim();
    await sleep(poll_ms);
  }
  return '';
}

async function readVncPassword(path: string): Promise<string> {
  try {
    // Decode leniently. Guests with a password file in Latin-1 have always been able to start, and must also
    // start after a failover.
    return decodeText(await readFile(path), { lenient: true }).trim();
  } catch (error) {
    throw new Error(`vnc_password_file ${path}: ${(error as Error).message}`);
  }
}
