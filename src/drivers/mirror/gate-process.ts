/**
 * Starts and connects to this host's disk gate, the process that replicates the writes of mirrored disks.
 * Each host has one gate. It is started when it is first needed, as a child of the keeper, the host's
 * supervisor process.
 */

import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { createTurns } from '../../runtime/turns.ts';
import { default_path } from '../process/program-path.ts';
import { steadyMs } from '../process/steady-clock.ts';
import type { ProcessKeeper } from '../process/types.ts';
import { DriverError } from '../types.ts';
import { connectGate, type Fields, type GateClient } from './gate-client.ts';
import { gateKey } from './gate-key.ts';

export interface GateOptions {
  /**
   * A directory that survives reboots. It holds the gate's key, and the record of the writes that this host
   * has promised to refuse (promises.ts).
   */
  readonly data_dir: string;
  /** The directory for the gate's sockets. */
  readonly run_dir: string;
  readonly log_dir: string;
  readonly keeper: ProcessKeeper;
  /** The address to which the gates of other hosts connect. Port 0 means any free port. */
  readonly listen: { readonly host: string; readonly port: number };
  /** Program and first arguments of the gate. */
  readonly gate_argv: readonly string[];
}

export interface GateProcess {
  isRunning(): Promise<boolean>;
  /** Opens a control connection for as long as `act` runs. Starts the gate if it is not running. */
  withGate<T>(act: (gate: GateClient) => Promise<T>): Promise<T>;
}

export const gate_name = 'gate';
const start_timeout_ms = 10_000;
const command_timeout_ms = 10_000;
/**
 * The gate writes or syncs small requests in Node's thread pool, so this many disks can do that at the same
 * moment.
 */
const gate_threads = 16;
const poll_ms = 20;

const isWildcard = (host: string): boolean => host === '0.0.0.0' || host === '::';

export function createGateProcess(options: GateOptions): GateProcess {
  const { keeper, run_dir } = options;
  const control = join(run_dir, 'gate.sock');
  const turns = createTurns();
  let address_checked: Promise<void> | null = null;
  const isRunning = async (): Promise<boolean> =>
    (await keeper.list()).some(({ name }) => name === gate_name);

  async function startGate(): Promise<void> {
    await mkdir(run_dir, { recursive: true, mode: 0o700 });
    const { cert, key } = await gateKey(options.data_dir);
    const { host, port } = options.listen;
    const address = host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`;
    await keeper.spawn({
      name: gate_name,
      tag: '',
      argv: [...options.gate_argv, '--control', control, '--cert', cert, '--key', key, '--listen', address],
      env: { PATH: default_path, LC_ALL: 'C', UV_THREADPOOL_SIZE: String(gate_threads) },
      cwd: '/',
      log_file: join(options.log_dir, 'gate.log'),
      log_may_hang: true,
      protected: false,
      holds_sockets: true,
    });
  }

  /** A gate outlives the agent, so it may still listen on the address that the node had before. */
  async function endMovedGate(): Promise<void> {
    if (isWildcard(options.listen.host) || !(await isRunning())) return;
    const { listen } = await connected((gate) => gate.ask('status'));
    const host = (listen as GateOptions['listen'] | null | undefined)?.host ?? options.listen.host;
    if (host !== options.listen.host && !isWildcard(host)) await keeper.kill(gate_name, command_timeout_ms);
  }

  async function withGate<T>(act: (gate: GateClient) => Promise<T>): Promise<T> {
    address_checked ??= endMovedGate().catch((error: unknown) => {
      address_checked = null;
      throw error;
    });
    await address_checked;
    return connected(act);
  }

  async function connected<T>(act: (gate: GateClient) => Promise<T>): Promise<T> {
    if (!(await isRunning())) await turns.take(gate_name, startGate);
    const deadline_ms = steadyMs() + start_timeout_ms;
    for (;;) {
      let gate: GateClient;
      try {
        gate = await connectGate(control, command_timeout_ms);
      } catch (error) {
        const gone = !(await isRunning());
        if (!gone && steadyMs() < deadline_ms) {
          await pause(poll_ms);
          continue;
        }
        const why = gone
          ? `it exited immediately; see ${join(options.log_dir, 'gate.log')}`
          : (error as Error).message;
        throw new DriverError('failed', `the disk gate does not respond: ${why}`);
      }
      try {
        return await act(gate);
      } finally {
        gate.close();
      }
    }
  }

  return { isRunning, withGate };
}

export async function gateDisks(gate: GateClient): Promise<readonly Fields[]> {
  return (await gate.ask('status'))['disks'] as Fields[];
}

export async function gateEntry(
  gate: GateClient,
  role: 'primary' | 'replica',
  disk: string,
): Promise<Fields | undefined> {
  return (await gateDisks(gate)).find((one) => one['role'] === role && one['disk'] === disk);
}
