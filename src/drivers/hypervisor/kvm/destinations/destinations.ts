/**
 * Puts the volumes that a job writes for a running guest behind a connection that can be cut, because QEMU
 * cannot cancel a request to storage that hangs (docs/internals/destinations.md). A guest has at most one
 * relay that works. Earlier ones may remain in the keeper's list while their storage hangs.
 */
import { randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import { readFile, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { NbdConnection } from '../../../nbd/nbd-connection.ts';
import { default_path, requireProgram } from '../../../process/program-path.ts';
import { steadyMs } from '../../../process/steady-clock.ts';
import type { KeptProcess, ProcessKeeper } from '../../../process/types.ts';
import type { BlockOptions } from '../../../storage/without-fua.ts';
import { DriverError } from '../../../types.ts';
import type { GuestSpec } from '../../types.ts';
import { guestFiles } from '../guest-directory.ts';
import { pause } from '../guest-monitor.ts';
import type { QmpClient } from '../qmp.ts';
import type { RelayPlan } from './relay-plan.ts';

export interface Destination {
  /** The name of its export, and of its block node in the guest's QEMU. */
  readonly name: string;
  /** The options with which the storage daemon opens it. */
  readonly file: BlockOptions;
  readonly writethrough?: boolean;
}

type Guest = Pick<GuestSpec, 'name' | 'uuid'>;

/** This leaves a job time for its rollback, so that it fails within 30 s. */
const default_timeout_ms = 20_000;
const launch_timeout_ms = 30_000;
const exit_timeout_ms = 10_000;
/** How long QEMU gets to close destinations in an orderly way, once nobody needs them. */
const close_timeout_ms = 1_000;
const poll_ms = 20;
/** Storage that has to write its zeros must answer often enough not to be taken for hung. */
const max_zero_bytes = 16 << 20;
/** No socket of a guest may have a longer name than `serial.sock`. */
const socket_name = 'relay.sock';

const relay_program = fileURLToPath(
  new URL(import.meta.url.endsWith('.ts') ? './relay-main.ts' : './destination-relay.cjs', import.meta.url),
);

const prefixOf = ({ uuid }: Guest): string => `destination/${uuid}-`;

/** Returns the options of the block node through which the guest's QEMU reaches a destination. */
export function relayedNode(client: QmpClient, name: string): BlockOptions {
  const server = { type: 'unix', path: join(dirname(client.path), socket_name) };
  const image = { driver: 'nbd', server, export: name, discard: 'unmap' };
  return { driver: 'blkdebug', 'node-name': name, discard: 'unmap', 'max-write-zero': max_zero_bytes, image };
}

function exportArguments({ name, file, writethrough = false }: Destination): readonly string[] {
  const node = { ...file, 'node-name': name, discard: 'unmap' };
  const served = { type: 'nbd', id: name, 'node-name': name, writable: true, writethrough };
  return ['--blockdev', JSON.stringify(node), '--export', JSON.stringify(served)];
}

export class Destinations {
  readonly #run_dir: string;
  readonly #keeper: ProcessKeeper;
  readonly #timeout_ms: number;

  constructor(run_dir: string, keeper: ProcessKeeper, timeout_ms: number = default_timeout_ms) {
    this.#run_dir = run_dir;
    this.#keeper = keeper;
    this.#timeout_ms = timeout_ms;
  }

  #paths(name: string): Omit<RelayPlan, 'argv' | 'timeout_ms'> {
    const { directory } = guestFiles(this.#run_dir, name);
    return {
      socket: join(directory, socket_name),
      daemon_socket: join(directory, 'daemon.sock'),
      pid_file: join(directory, 'daemon.pid'),
      failure_file: join(directory, 'relay.failure'),
    };
  }

  async #relays(prefix: string): Promise<readonly KeptProcess[]> {
    return (await this.#keeper.list()).filter(({ name }) => name.startsWith(prefix));
  }

  /**
   * Starts the guest's relay. QEMU must have no node of an earlier one, because that would reconnect.
   * @param what Names the destinations in an error.
   */
  async open(guest: Guest, what: string, destinations: readonly Destination[]): Promise<void> {
    // An earlier relay must not remove the new one's files when it ends. It may be unable to exit.
    for (const { name } of await this.#relays(prefixOf(guest)))
      await this.#keeper.kill(name, poll_ms).catch(() => undefined);
    const paths = this.#paths(guest.name);
    for (const path of Object.values(paths)) await rm(path, { force: true });
    const server = { addr: { type: 'unix', path: paths.daemon_socket } };
    const argv = [
      await requireProgram('qemu-storage-daemon'),
      ...['--pidfile', paths.pid_file, '--nbd-server', JSON.stringify(server)],
      ...destinations.flatMap(exportArguments),
    ];
    const plan: RelayPlan = { ...paths, argv, timeout_ms: this.#timeout_ms };
    const name = prefixOf(guest) + randomBytes(4).toString('hex');
    const log_file = join(dirname(paths.socket), 'relay.log');
    await this.#keeper.spawn({
      name,
      tag: '',
      argv: [process.execPath, relay_program, JSON.stringify(plan)],
      env: { PATH: default_path, LC_ALL: 'C' },
      cwd: '/',
      log_file,
      protected: false,
    });
    const deadline_ms = steadyMs() + launch_timeout_ms + this.#timeout_ms;
    while (!existsSync(paths.socket)) {
      const is_over = (await this.#relays(name)).length === 0 || steadyMs() > deadline_ms;
      await this.check(guest.name, what);
      if (is_over) throw new DriverError('failed', `${what} cannot be opened`, `read ${log_file}`);
      await pause(poll_ms);
    }
  }

  /** @throws DriverError with the reason, if the guest's latest relay has seen a failure */
  async check(name: string, what: string): Promise<void> {
    const failure = await readFile(this.#paths(name).failure_file, 'utf8').catch(() => '');
    if (failure !== '') throw new DriverError('failed', `${what} ${failure}`, 'check that storage');
  }

  /** Rejects unless the destination answers now. The guest does not wait for this. */
  async probe(guest: Guest, name: string): Promise<void> {
    const source = { socket: this.#paths(guest.name).daemon_socket, name };
    const connection = await NbdConnection.open(source, { timeout_ms: this.#timeout_ms });
    try {
      await Promise.all([connection.flush(), connection.read(Buffer.alloc(512), 0)]);
    } finally {
      connection.close();
    }
  }

  async #remaining(relays: readonly KeptProcess[]): Promise<readonly KeptProcess[]> {
    return (await this.#keeper.list()).filter(({ name }) => relays.some((relay) => relay.name === name));
  }

  async #end(guest: Guest, relays: readonly KeptProcess[], timeout_ms: number): Promise<boolean> {
    for (const { pid } of await this.#remaining(relays))
      try {
        process.kill(pid, 'SIGTERM');
      } catch {
        // The relay has ended, and only its daemon is left.
      }
    // The latest daemon removes this file after it has closed its volumes, unless it is killed.
    const { pid_file } = this.#paths(guest.name);
    for (const deadline_ms = steadyMs() + timeout_ms; steadyMs() < deadline_ms; await pause(poll_ms))
      if (!existsSync(pid_file) || (await this.#remaining(relays)).length === 0) return true;
    return false;
  }

  /** Ends the guest's relay. Resolves to whether its storage daemon has closed the volumes. */
  async close(guest: Guest): Promise<boolean> {
    return await this.#end(guest, await this.#relays(prefixOf(guest)), exit_timeout_ms);
  }

  /** Runs `remove`, which takes the destinations from QEMU, and does not let them delay it. */
  async abandon<T>(guest: Guest, remove: () => Promise<T>): Promise<T> {
    // The next job may start its relay as soon as `remove` has ended.
    const relays = await this.#relays(prefixOf(guest));
    // If this fails, the relay's own timeout still applies.
    const timer = setTimeout(() => this.#end(guest, relays, 0).catch(() => undefined), close_timeout_ms);
    try {
      return await remove();
    } finally {
      clearTimeout(timer);
      await this.#end(guest, relays, close_timeout_ms);
    }
  }
}
