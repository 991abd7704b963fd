/**
 * The driver for mirrored disks on a real host. It configures the disk gate, the process that replicates
 * their writes, for primary and secondary replicas, one call per disk at a time. A restarted gate has lost
 * its configuration, so the caller repeats the calls for any disk that `status` no longer shows. A disk's
 * epoch is a counter that rises whenever a replica stops counting as in sync. The epochs up to which this
 * host refuses writes are kept on disk (promises.ts), and are always recorded before the gate acts on them.
 */

import { rm } from 'node:fs/promises';
import { isAbsolute, join } from 'node:path';
import { createTurns } from '../../runtime/turns.ts';
import { findProgram } from '../process/program-path.ts';
import { type Capabilities, DriverError } from '../types.ts';
import { awaitDirectWrites } from './direct-writes.ts';
import { checkFreeSpace } from './free-space.ts';
import { flushSocketOf, unsyncedFileOf } from './gate/disk-files.ts';
import type { Fields, GateClient } from './gate-client.ts';
import { gateKey } from './gate-key.ts';
import { createGateProcess, type GateOptions, gateDisks, gateEntry } from './gate-process.ts';
import { openPromises } from './promises.ts';
import { type ExportOptions, endExport, exportFor, runningExport } from './replica-exports.ts';
import { replicaBytes } from './replica-volume.ts';
import { createSkippedSyncs } from './skipped-syncs.ts';
import { checkSocketPath } from './socket-path.ts';
import { openSwitchNotes } from './switch-notes.ts';
import type { MirrorDriver, MirrorPeer, MirrorStatus } from './types.ts';

export interface MirrorDriverOptions extends GateOptions, ExportOptions {
  /** After this long without progress, the gate's status shows a disk as stalled. */
  readonly patience_ms: number;
}

/** A peer that can never connect. The gate is given it while the secondary's address is not known. */
const no_peer: MirrorPeer = { host: '127.0.0.1', port: 9, fingerprint: '0'.repeat(64) };

/**
 * Returns whether the gate should be given the path of the local replica. `answer` is the gate's reply, whose
 * fields show what it supports. An older gate without cached writes uses the path only to sync early. That is
 * useless for a block device, whose page cache QEMU bypasses.
 */
const needsPath = (answer: Fields, path: string): boolean =>
  isAbsolute(path) && ('unsynced' in answer || ('file' in answer && !path.startsWith('/dev/')));

export function createMirrorDriver(options: MirrorDriverOptions): MirrorDriver {
  const { isRunning, withGate } = createGateProcess(options);
  const promises = openPromises(options.data_dir);
  const turns = createTurns();
  const socketPath = (disk: string): string => join(options.run_dir, `p-${disk}`);
  const socketOf = (disk: string): string => checkSocketPath(socketPath(disk));

  async function fenceReplica(disk: string, epoch: number): Promise<void> {
    await promises.raise(disk, { closed_epoch: epoch });
    // Killing the export is safe, because it has acknowledged only what it has finished.
    await endExport(options.keeper, disk);
    if (!(await isRunning())) return;
    await withGate(async (gate) => {
      const known = await gateEntry(gate, 'replica', disk);
      if (known === undefined) return;
      const closed = Math.max(epoch, Number(known['epoch']));
      await gate.ask('close-door', { disk, epoch: closed, export_gone: true });
      await gate.ask('remove', { role: 'replica', disk });
    });
  }

  return {
    capabilities,

    async identity() {
      const { fingerprint } = await gateKey(options.data_dir);
      const listen = (await withGate((gate) => gate.ask('status')))['listen'] as { port: number };
      return { port: listen.port, fingerprint };
    },

    socketOf,

    awaitDirectWrites,

    switches: openSwitchNotes(options.data_dir),

    exportPid: async (disk) => (await runningExport(options.keeper, disk))?.pid,

    skipped_syncs: createSkippedSyncs(options, (disk, act) => turns.take(disk, act)),

    lead: ({ path, ...identity }, peer) =>
      turns.take(identity.disk, () =>
        withGate(async (gate) => {
          const { disk, epoch } = identity;
          const { withdrawn_epoch } = await promises.of(disk);
          const known = await gateEntry(gate, 'primary', disk);
          await holdIfWithdrawn(gate, known, withdrawn_epoch);
          const answer = await gate.ask('primary', {
            ...identity,
            socket: socketOf(disk),
            peer: peer ?? no_peer,
            patience_ms: options.patience_ms,
            withdrawn_epoch,
          });
          if (known === undefined || (peer === null && known['mode'] === 'relay'))
            await gate.ask('mode', { disk, mode: 'hold', epoch });
          if (needsPath(answer, path)) await gate.ask('file', { role: 'primary', disk, path });
          return (answer['flush_socket'] as string | null | undefined) ?? undefined;
        }),
      ),

    release: (disk, epoch) =>
      turns.take(disk, async () => {
        const { withdrawn_epoch } = await promises.of(disk);
        if (epoch <= withdrawn_epoch)
          throw new DriverError(
            'invalid',
            `disk ${disk}: the release of epoch ${withdrawn_epoch} was withdrawn: expected a higher epoch, not ${epoch}`,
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

    withdraw: (disk, epoch) =>
      turns.take(disk, async () => void (await promises.raise(disk, { withdrawn_epoch: epoch }))),

    withdrawn: async (disk) => (await promises.of(disk)).withdrawn_epoch,

    follow: (spec, peer_fingerprint, { failed = false, behind = false } = {}) =>
      turns.take(spec.disk, async () => {
        const { closed_epoch } = await promises.of(spec.disk);
        if (spec.epoch <= closed_epoch)
          throw new DriverError(
            'invalid',
            `disk ${spec.disk}: the replica is fenced up to epoch ${closed_epoch}: expected a higher epoch, not ${spec.epoch}`,
          );
        const size = await replicaBytes(spec.path);
        if (size !== spec.size_bytes)
          throw new DriverError('invalid', `${spec.path} has ${size} bytes, expected ${spec.size_bytes}`);
        if (failed) await checkFreeSpace(spec.path);
        const { path, ...identity } = spec;
        await withGate(async (gate) => {
          const { socket, started, settled } = await exportFor(options, gate, spec, behind);
          const export_at = { socket, name: spec.disk };
          const answer = await gate.ask('replica', {
            ...identity,
            peer_fingerprint,
            export: export_at,
            closed_epoch,
          });
          // The gate keeps running when the agent is upgraded, so it may be too old for this command. A gate
          // that has it reports `compares`.
          if (settled && 'compares' in answer)
            await gate.ask('compare', { role: 'replica', disk: spec.disk, on: true });
          // Only an export that was started just now is known to write the file at this path.
          if (started && 'file' in answer) await gate.ask('file', { role: 'replica', disk: spec.disk, path });
        });
      }),

    close: (disk, epoch) => turns.take(disk, () => fenceReplica(disk, epoch)),

    forget: (disk, epochOf) =>
      turns.take(disk, async () => {
        // The current epoch stays open, because the replica may be created again within it.
        await fenceReplica(disk, (epochOf?.(disk) ?? 1) - 1);
        if (await isRunning())
          await withGate(async (gate) => {
            if ((await gateEntry(gate, 'primary', disk)) !== undefined)
              await gate.ask('remove', { role: 'primary', disk });
          });
        // The gate removes only sockets that it has created itself. The keeper, the host's supervisor
        // process, holds a socket open for as long as its file exists.
        const socket = socketPath(disk);
        for (const path of [socket, flushSocketOf(socket), unsyncedFileOf(socket)])
          if (path !== null) await rm(path, { force: true });
        await promises.forget(disk, epochOf);
      }),

    async status() {
      if (!(await isRunning())) return [];
      return (await withGate(gateDisks)).map(statusOf);
    },
  };
}

async function capabilities(): Promise<Capabilities> {
  for (const program of ['qemu-storage-daemon', 'openssl']) {
    if ((await findProgram(program)) === null)
      return {
        available: false,
        reason: `${program} is not installed (apt install qemu-utils openssl)`,
        details: {},
      };
  }
  return { available: true, reason: '', details: {} };
}

/**
 * A release lets the guest write without its secondary replica. If the agent died after it had recorded the
 * withdrawal of a release, the gate still allows that. This makes the gate hold the writes back.
 */
async function holdIfWithdrawn(
  gate: GateClient,
  known: Fields | undefined,
  withdrawn_epoch: number,
): Promise<void> {
  if (known?.['mode'] !== 'release' || Number(known['released_epoch']) > withdrawn_epoch) return;
  await gate.ask('mode', { disk: known['disk'], mode: 'hold', epoch: known['released_epoch'] });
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
  const unsynced = Number(one['unsynced']) > 0 && { unsynced: true };
  return {
    role: 'primary',
    ...common,
    ...compares,
    ...unsynced,
    ...('bytes_matched' in one && {
      traffic: { sent_bytes: Number(one['bytes_sent']), matched_bytes: Number(one['bytes_matched']) },
    }),
    ...((one['fast_path'] === true || one['fast_path_ready'] === true) && { fast_path: true }),
    ...(one['read_failed'] === true && { read_failed: true }),
    mode,
    waiting_ms: Number(one['waiting_ms']),
  };
}
