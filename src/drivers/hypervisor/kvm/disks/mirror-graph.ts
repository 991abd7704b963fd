/**
 * The block nodes of one mirrored disk. The class finds out which of them exist in QEMU, and creates the
 * nodes and the mirror job. A discard reaches both replicas or neither (docs/internals/mirror.md, "Space").
 */
import { flushes_suffix } from '../../../mirror/gate/nbd-wire.ts';
import type { MirrorJob } from '../../../mirror/types.ts';
import type { BlockOptions } from '../../../storage/without-fua.ts';
import { DriverError } from '../../../types.ts';
import type { GuestDisk, GuestMirror } from '../../types.ts';
import { sizeLimit } from '../firmware/ovmf.ts';
import { command_timeout_ms, queryStatus } from '../guest-monitor.ts';
import { diskName, fileName } from '../hardware/guest-devices.ts';
import type { QmpClient } from '../qmp.ts';
import { addFlushFilter, flushFilterName, moveDevice, waitingFilterName } from './flush-filter.ts';
import type { MirrorSupport } from './mirror-probe.ts';
import { allowHoles, gateNode, withBoundedDiscards } from './mirror-target.ts';

export interface BlockNode {
  readonly 'node-name': string;
  readonly drv: string;
  readonly file: string;
  readonly detect_zeroes?: string;
  readonly image?: { readonly 'virtual-size': number; readonly 'actual-size'?: number };
  /** Since QEMU 10.0. False on a migration's target that has not yet taken over the disk. */
  readonly active?: boolean;
  readonly 'dirty-bitmaps'?: readonly { readonly name?: string; readonly count: number }[];
}

/** The name of a disk's mirror job, and of its target node. */
export const jobName = (disks: readonly GuestDisk[], index: number): string =>
  diskName(disks, index).replace('disk', 'replica');

/** Begins the names of the filter nodes of the jobs that move a disk. */
export const move_filter_prefix = 'via-';

export class MirrorGraph {
  readonly job: string;
  readonly #disk: GuestDisk;
  readonly #mirror: GuestMirror;
  readonly #disk_node: string;
  readonly #is_inactive: boolean;
  /**
   * True if written zeros become holes in the primary replica. That is so if the replica is a file and the
   * guest was started with `disk_discard=unmap`.
   */
  readonly #frees_zeros: boolean;
  readonly #filter: BlockNode | undefined;
  readonly #forwards_flushes: boolean;
  readonly #target: BlockNode | undefined;

  /** @param index The index in `disks` of a disk that has a mirror. */
  constructor(disks: readonly GuestDisk[], index: number, nodes: readonly BlockNode[]) {
    const named = (name: string): BlockNode | undefined => nodes.find((node) => node['node-name'] === name);
    this.job = jobName(disks, index);
    this.#disk = disks[index]!;
    this.#mirror = this.#disk.mirror!;
    this.#disk_node = diskName(disks, index);
    this.#is_inactive = named(this.#disk_node)?.active === false;
    this.#frees_zeros = named(fileName(this.#disk, index))?.detect_zeroes === 'unmap';
    this.#filter = named(flushFilterName(this.#disk_node));
    this.#forwards_flushes = named(waitingFilterName(this.#disk_node)) !== undefined;
    this.#target = named(this.job);
  }

  get has_leftovers(): boolean {
    return this.#filter !== undefined || this.#target !== undefined;
  }

  get frees(): MirrorJob['frees'] {
    if (this.#target?.detect_zeroes !== 'unmap') return undefined;
    return this.#target.drv === 'blkdebug' ? 'discards' : 'zeros';
  }

  async start(client: QmpClient, support: MirrorSupport): Promise<void> {
    const execute = (command: string, args: BlockOptions): Promise<unknown> =>
      client.execute(command, args, command_timeout_ms);
    const [disk_node, { role, uuid }, mirror] = [this.#disk_node, this.#disk, this.#mirror];
    // After a migration the disk stays inactive until `cont`, and QEMU 10 refuses to mirror an inactive disk.
    if (this.#is_inactive) await execute('blockdev-set-active', { 'node-name': disk_node, active: true });
    // Disks with a role (UEFI variables or TPM state) are rarely written, and have no device that could be
    // moved to a filter.
    const flush_socket = support.flushes && role === undefined ? mirror.flush_socket : undefined;
    const wants_discards = support.discards === true && mirror.may_discard === true && this.#frees_zeros;
    // Discards are enabled only while the guest is not running. A running guest could discard before the
    // target accepts discards, and that discard would reach only the primary replica.
    const discards = wants_discards && (await queryStatus(client, command_timeout_ms)) !== 'running';
    const needs_barrier = !discards && support.discards !== false && role === undefined;
    const gates = flush_socket
      ? {
          flushes: gateNode(flush_socket, uuid),
          ...(!mirror.has_old_gate && { announcements: gateNode(flush_socket, uuid + flushes_suffix) }),
        }
      : null;
    const has_filter = gates !== null || needs_barrier;
    if (has_filter) {
      await addFlushFilter(client, disk_node, gates, discards);
      await moveDevice(client, disk_node, flushFilterName(disk_node));
    }
    const target = this.#targetOptions(flush_socket !== undefined, discards);
    await execute('blockdev-add', target);
    await execute('blockdev-mirror', {
      'job-id': this.job,
      device: has_filter ? flushFilterName(disk_node) : disk_node,
      target: this.job,
      ...(role === 'tpm' && { 'filter-node-name': 'filter-tpm' }),
      sync: mirror.even === true ? 'none' : 'full',
      'copy-mode': 'write-blocking',
      'on-target-error': 'stop',
    });
    if (role !== undefined || (mirror.even === true && !this.#frees_zeros)) return;
    await allowHoles(client, target, this.#frees_zeros).catch((error: unknown) => {
      // If the job passes no discards, this failure is harmless: the replicas are still identical, and only
      // time and space are wasted.
      if (discards || !(error instanceof DriverError)) throw error;
    });
  }

  /**
   * Completes an interrupted {@link start}. An agent may have died after it started a job that passes
   * discards, but before it made the target accept them.
   */
  async finishStart(client: QmpClient): Promise<void> {
    if (this.#target?.drv !== 'blkdebug' || this.frees !== undefined) return;
    await allowHoles(client, this.#targetOptions(this.#forwards_flushes, true), true);
  }

  #targetOptions(forwards_flushes: boolean, discards: boolean): BlockOptions {
    const nbd = gateNode(this.#mirror.socket, this.#disk.uuid + (forwards_flushes ? flushes_suffix : ''));
    const file = discards ? withBoundedDiscards(nbd) : nbd;
    // Both sides of a mirror must have the same size.
    const { size } = sizeLimit(this.#disk);
    return { ...(size === undefined ? file : { driver: 'raw', size, file }), 'node-name': this.job };
  }
}
