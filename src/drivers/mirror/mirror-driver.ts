/**
 * Mirrored disks of a real host: one gate for all of them, and one qemu-storage-daemon for each copy that another host
 * writes, both kept by the process keeper. A gate that was started anew knows nothing: what `status` does not say any
 * more, the caller tells it again. What was promised is not the gate's to remember (promises.ts).
 *
 * Each export has a socket that no other has had, and one whose gate is gone is ended before another gate uses the copy:
 * naming another export tells a gate that nothing of the former can reach the disk any more.
 */
import { existsSync } from 'node:fs';
import { mkdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { default_path, findProgram, requireProgram } from '../process/program-path.ts';
import { createTurns } from '../process/turns.ts';
import type { ProcessKeeper } from '../process/types.ts';
import { filesFor } from '../storage/storage-files.ts';
import { DriverError } from '../types.ts';
import { connectGate, type Fields, type GateClient } from './gate-client.ts';
import { gateKey } from './gate-key.ts';
import { openPromises } from './promises.ts';
import { checkRoom } from './room.ts';
import { settleCopy } from './settle.ts';
import type { MirrorDriver, MirrorPeer, MirrorSpec, MirrorStatus } from './types.ts';

export interface MirrorDriverOptions {
  /** Key and promises: survives reboots. */
  readonly data_dir: string;
  /** Sockets. */
  readonly run_dir: string;
  readonly log_dir: string;
  readonly keeper: ProcessKeeper;
  /** Where other hosts' gates connect; port 0: any. */
  readonly listen: { readonly host: string; readonly port: number };
  /** Program and first arguments of the gate. */
  readonly gate_argv: readonly string[];
  /** After so long without progress the gate says so in its log. */
  readonly patience_ms: number;
  /** No two sockets of this host are given the same name. */
  uniqueName(): string;
}

const gate_name = 'gate';
const start_timeout_ms = 10_000;
const command_timeout_ms = 10_000;
const kill_timeout_ms = 10_000;
const poll_ms = 20;
const max_socket_path_bytes = 107;

/** Nobody is there, and nobody has that key: what a gate is told while it is not known where a replica is. */
const nobody: MirrorPeer = { host: '127.0.0.1', port: 9, fingerprint: '0'.repeat(64) };

const pause = (delay_ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, delay_ms));
const exportTag = ({ size_bytes }: MirrorSpec, socket: string): string => `${size_bytes} ${socket}`;
const exportSocket = (tag: string): string => tag.slice(tag.indexOf(' ') + 1);
const exportName = (disk: string): string => `export/${disk}`;

export function createMirrorDriver(options: MirrorDriverOptions): MirrorDriver {
  const { keeper, run_dir } = options;
  const control = join(run_dir, 'gate.sock');
  const promises = openPromises(options.data_dir);
  const socketPath = (disk: string): string => join(run_dir, `p-${disk}`);
  const turns = createTurns();

  async function kept(name: string) {
    return (await keeper.list()).find((process) => process.name === name);
  }

  async function startGate(): Promise<void> {
    await mkdir(run_dir, { recursive: true, mode: 0o700 });
    const { cert, key } = await gateKey(options.data_dir);
    const { host, port } = options.listen;
    const address = host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`;
    await keeper.spawn({
      name: gate_name,
      tag: '',
      argv: [
        ...options.gate_argv,
        ...['--control', control, '--cert', cert, '--key', key, '--listen', address],
      ],
      env: { PATH: default_path, LC_ALL: 'C' },
      cwd: '/',
      log_file: join(options.log_dir, 'gate.log'),
      protected: false,
      holds_sockets: true,
    });
  }

  /** Talks to the gate, which is started if there is none. */
  async function withGate<T>(act: (gate: GateClient) => Promise<T>): Promise<T> {
    if ((await kept(gate_name)) === undefined) await turns.take(gate_name, startGate);
    const deadline_ms = Date.now() + start_timeout_ms;
    for (;;) {
      let gate: GateClient;
      try {
        gate = await connectGate(control, command_timeout_ms);
      } catch (error) {
        const gone = (await kept(gate_name)) === undefined;
        if (!gone && Date.now() < deadline_ms) {
          await pause(poll_ms);
          continue;
        }
        const why = gone
          ? `it ended at once: see ${join(options.log_dir, 'gate.log')}`
          : (error as Error).message;
        throw new DriverError('failed', `the gate of mirrored disks does not answer: ${why}`);
      }
      try {
        return await act(gate);
      } finally {
        gate.close();
      }
    }
  }

  async function disksOf(gate: GateClient): Promise<readonly Fields[]> {
    return (await gate.ask('status'))['disks'] as Fields[];
  }

  async function entry(
    gate: GateClient,
    role: 'primary' | 'replica',
    disk: string,
  ): Promise<Fields | undefined> {
    return (await disksOf(gate)).find((one) => one['role'] === role && one['disk'] === disk);
  }

  function socketOf(disk: string): string {
    return fitting(socketPath(disk));
  }

  /** Lets a gate hold its writes that still releases what was withdrawn: its agent died between the two. */
  async function takeBack(
    gate: GateClient,
    known: Fields | undefined,
    withdrawn_epoch: number,
  ): Promise<void> {
    if (known?.['mode'] !== 'release' || Number(known['released_epoch']) > withdrawn_epoch) return;
    await gate.ask('mode', { disk: known['disk'], mode: 'hold', epoch: known['released_epoch'] });
  }

  async function startExport(spec: MirrorSpec): Promise<string> {
    const socket = fitting(join(run_dir, `e-${options.uniqueName()}`));
    // Zeros that are copied take no room, as in the first copy. What the guest discards is not passed on.
    const sparse = { discard: 'unmap' };
    const file = { driver: 'file', 'node-name': 'file', filename: spec.path, locking: 'off', ...sparse };
    const raw = { driver: 'raw', 'node-name': 'disk', file: 'file', ...sparse };
    await keeper.spawn({
      name: exportName(spec.disk),
      tag: exportTag(spec, socket),
      argv: [
        await requireProgram('qemu-storage-daemon'),
        ...['--blockdev', JSON.stringify(file), '--blockdev', JSON.stringify(raw)],
        ...['--nbd-server', `addr.type=unix,addr.path=${socket.replaceAll(',', ',,')},max-connections=0`],
        ...['--export', `type=nbd,id=e,node-name=disk,name=${spec.disk},writable=on,writethrough=on`],
      ],
      env: { PATH: default_path, LC_ALL: 'C' },
      cwd: '/',
      log_file: join(options.log_dir, `export-${spec.disk}.log`),
      protected: false,
    });
    const deadline_ms = Date.now() + start_timeout_ms;
    while (!existsSync(socket)) {
      if ((await kept(exportName(spec.disk))) === undefined || Date.now() > deadline_ms) {
        await endExport(spec.disk);
        const log = join(options.log_dir, `export-${spec.disk}.log`);
        throw new DriverError('failed', `the copy ${spec.path} could not be exported: see ${log}`);
      }
      await pause(poll_ms);
    }
    return socket;
  }

  async function endExport(disk: string): Promise<void> {
    const running = await kept(exportName(disk));
    await keeper.kill(exportName(disk), kill_timeout_ms);
    if (running !== undefined) await rm(exportSocket(running.tag), { force: true });
  }

  /** The export that this life of the gate uses, or a new one; `settled`: a new one that may be compared. */
  async function exportFor(gate: GateClient, spec: MirrorSpec, behind: boolean) {
    const running = await kept(exportName(spec.disk));
    const socket = exportSocket(running?.tag ?? '');
    const known = await entry(gate, 'replica', spec.disk);
    // Only with a new epoch, when nobody is connected who would wait for it.
    const unfit = behind && known?.['compares'] === false && Number(known['epoch']) < spec.epoch;
    // An export is as large as its file was when it began.
    if (running?.tag === exportTag(spec, socket) && known !== undefined && !unfit)
      return { socket, settled: false };
    await endExport(spec.disk);
    // Not one that counts: its guest waits meanwhile.
    if (behind) await settleCopy(spec.path);
    return { socket: await startExport(spec), settled: behind };
  }

  async function closeDoor(disk: string, epoch: number): Promise<void> {
    await promises.raise(disk, { closed_epoch: epoch });
    // Nothing that it had not finished was acknowledged.
    await endExport(disk);
    if ((await kept(gate_name)) === undefined) return;
    await withGate(async (gate) => {
      const known = await entry(gate, 'replica', disk);
      if (known === undefined) return;
      const closed = Math.max(epoch, Number(known['epoch']));
      await gate.ask('close-door', { disk, epoch: closed, export_gone: true });
      await gate.ask('remove', { role: 'replica', disk });
    });
  }

  return {
    async capabilities() {
      for (const program of ['qemu-storage-daemon', 'openssl']) {
        if ((await findProgram(program)) === null)
          return {
            available: false,
            reason: `${program} is not installed (apt install qemu-utils openssl)`,
            details: {},
          };
      }
      return { available: true, reason: '', details: {} };
    },

    async identity() {
      const { fingerprint } = await gateKey(options.data_dir);
      const listen = (await withGate((gate) => gate.ask('status')))['listen'] as { port: number };
      return { port: listen.port, fingerprint };
    },

    socketOf,

    lead: ({ path: _path, ...identity }, peer) =>
      turns.take(identity.disk, () =>
        withGate(async (gate) => {
          const { disk, epoch } = identity;
          const { withdrawn_epoch } = await promises.of(disk);
          const known = await entry(gate, 'primary', disk);
          await takeBack(gate, known, withdrawn_epoch);
          await gate.ask('primary', {
            ...identity,
            socket: socketOf(disk),
            peer: peer ?? nobody,
            patience_ms: options.patience_ms,
            withdrawn_epoch,
          });
          if (known === undefined || (peer === null && known['mode'] === 'relay'))
            await gate.ask('mode', { disk, mode: 'hold', epoch });
        }),
      ),

    release: (disk, epoch) =>
      turns.take(disk, async () => {
        const { withdrawn_epoch } = await promises.of(disk);
        if (epoch <= withdrawn_epoch)
          throw new DriverError(
            'invalid',
            `disk ${disk}: the release of epoch ${withdrawn_epoch} was withdrawn, expected one above it, not ${epoch}`,
          );
        await withGate((gate) => gate.ask('mode', { disk, mode: 'release', epoch }));
      }),

    relay: (disk, epoch) =>
      turns.take(disk, async () => {
        await promises.raise(disk, { withdrawn_epoch: epoch });
        await withGate((gate) => gate.ask('mode', { disk, mode: 'relay', epoch }));
      }),

    async compare(disk, on) {
      await withGate((gate) => gate.ask('compare', { role: 'primary', disk, on }));
    },

    withdrawn: async (disk) => (await promises.of(disk)).withdrawn_epoch,

    follow: (spec, peer_fingerprint, { failed = false, behind = false } = {}) =>
      turns.take(spec.disk, async () => {
        const { closed_epoch } = await promises.of(spec.disk);
        if (spec.epoch <= closed_epoch)
          throw new DriverError(
            'invalid',
            `disk ${spec.disk}: the door of epoch ${closed_epoch} was closed, expected one above it, not ${spec.epoch}`,
          );
        const { size } = await filesFor(spec.path).stat(spec.path);
        if (size !== spec.size_bytes)
          throw new DriverError('invalid', `${spec.path} has ${size} bytes, expected ${spec.size_bytes}`);
        if (failed) await checkRoom(spec.path);
        const { path: _path, ...identity } = spec;
        await withGate(async (gate) => {
          const { socket, settled } = await exportFor(gate, spec, behind);
          const export_at = { socket, name: spec.disk };
          const told = await gate.ask('replica', {
            ...identity,
            peer_fingerprint,
            export: export_at,
            closed_epoch,
          });
          // A gate outlives its agent, and may be of an older version.
          if (settled && 'compares' in told)
            await gate.ask('compare', { role: 'replica', disk: spec.disk, on: true });
        });
      }),

    close: (disk, epoch) => turns.take(disk, () => closeDoor(disk, epoch)),

    forget: (disk) =>
      turns.take(disk, async () => {
        await closeDoor(disk, Number.MAX_SAFE_INTEGER);
        if ((await kept(gate_name)) !== undefined)
          await withGate(async (gate) => {
            if ((await entry(gate, 'primary', disk)) !== undefined)
              await gate.ask('remove', { role: 'primary', disk });
          });
        // A gate removes only a socket that it made itself, and the keeper holds one for as long as it is there.
        await rm(socketPath(disk), { force: true });
        await promises.forget(disk);
      }),

    async status() {
      if ((await kept(gate_name)) === undefined) return [];
      return (await withGate(disksOf)).map(statusOf);
    },
  };
}

function fitting(path: string): string {
  const length = Buffer.byteLength(path);
  if (length <= max_socket_path_bytes) return path;
  throw new DriverError(
    'invalid',
    `a socket of mirrored disks, ${path}, has a path of ${length} bytes, expected at most ${max_socket_path_bytes}`,
    'choose a shorter run directory',
  );
}

function statusOf(one: Fields): MirrorStatus {
  const common = {
    disk: String(one['disk']),
    epoch: Number(one['epoch']),
    connected: one['peer_connected'] === true,
    reason: String(one['reason'] ?? ''),
  };
  if (one['role'] === 'replica') return { role: 'replica', ...common };
  const mode = one['mode'] as 'relay' | 'hold' | 'release';
  const compares = 'compares' in one && { compares: one['compares'] === true };
  return { role: 'primary', ...common, ...compares, mode, waiting_ms: Number(one['waiting_ms']) };
}
