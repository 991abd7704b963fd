/**
 * Receives an instance from another cluster, by filling its new disks with the data that the source cluster
 * sends. As in Ganeti, the job log tells the client where the disks are to be sent, and the client passes
 * this on to the source cluster.
 */

import type { Disk, Instance } from '../../../config/model.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { wrongInput } from '../../params.ts';
import type { ImportOffer } from '../../verbs/export-verbs.ts';
import { runRenameScript } from '../instance/instance-rename.ts';
import { isInProject } from '../project/project-limits.ts';

export interface Sender {
  /** The name of the instance on the source cluster. */
  readonly instance_name: string;
  readonly handshake: readonly unknown[];
  readonly x509_ca: string;
  readonly compress: boolean;
  /** How long the source guest may take to shut down before any data is sent. */
  readonly shutdown_timeout_s: number;
}

/** The time that the source cluster has to learn where to send the disks, and to connect. */
const connect_timeout_s = 180;

interface SenderParams {
  readonly source_instance_name: string | null;
  readonly source_handshake: readonly unknown[] | null;
  readonly source_x509_ca: string | null;
  readonly source_shutdown_timeout: number;
  readonly compress: boolean;
}

/**
 * Returns the description of the source cluster, or null if the mode is not `remote-import`.
 * @throws OpError if a parameter is missing, or is not valid in this mode.
 */
export function senderOf(mode: string, given: SenderParams): Sender | null {
  const { source_instance_name, source_handshake, source_x509_ca, compress } = given;
  if (mode !== 'remote-import') {
    const [extra] = Object.entries({ source_instance_name, source_handshake, source_x509_ca, compress })
      .filter(([, value]) => value !== null && value !== false)
      .map(([key]) => key);
    if (extra === undefined) return null;
    throw wrongInput(`${extra} is valid only in mode remote-import`);
  }
  if (source_instance_name === null || source_handshake === null || source_x509_ca === null)
    throw wrongInput(
      'mode remote-import needs source_instance_name, and source_handshake and source_x509_ca (from preparing the export on the source cluster)',
    );
  return {
    instance_name: source_instance_name,
    handshake: source_handshake,
    x509_ca: source_x509_ca,
    compress,
    shutdown_timeout_s: given.source_shutdown_timeout,
  };
}

/**
 * The client passes all settings that the NIC had on the source cluster. A NIC in a network drops its mode,
 * link and VLAN, because the network of this cluster determines them.
 */
export const nicFrom = (nic: Record<string, unknown>): Record<string, unknown> =>
  typeof nic.network === 'string' ? { ...nic, mode: null, link: null, vlan: null } : nic;

type Arriving = Pick<Instance, 'uuid' | 'primary_node' | 'name' | 'os'>;
type ItsDisk = Pick<Disk, 'uuid' | 'size' | 'mirror'>;

/**
 * Starts listening for the disks. This runs before anything is created, and fails if the source cluster is
 * not authorized to send.
 */
export function expectDisks(
  ctx: RunContext,
  { uuid, primary_node, os }: Arriving,
  disks: readonly ItsDisk[],
  from: Sender,
): Promise<ImportOffer> {
  return ctx.step(
    'listen',
    primary_node,
    'transfer.listen',
    {
      instance: uuid,
      disks: disks.length,
      os,
      source_handshake: from.handshake,
      source_x509_ca: from.x509_ca,
      timeout_ms: (connect_timeout_s + from.shutdown_timeout_s) * 1000,
    },
    { undo: { verb: 'transfer.close', args: { instance: uuid } } },
  );
}

/**
 * Receives the disks. Once they have arrived, no failure removes the instance, because the source cluster may
 * have removed its own copy.
 */
export async function takeDisks(
  ctx: RunContext,
  { uuid, primary_node, name, os }: Arriving,
  disks: readonly ItsDisk[],
  from: Sender,
  offer: ImportOffer,
): Promise<void> {
  await ctx.logImport(offer);
  const args = { instance: uuid, compress: from.compress };
  const { sizes_mib } = await ctx.step('receive', primary_node, 'transfer.receive', args);
  ctx.pointOfNoReturn();
  await ctx.log(`received all disks of instance ${from.instance_name}`);
  for (const [at, disk] of disks.entries()) {
    const size = sizes_mib[at]!;
    if (size <= disk.size) continue;
    await ctx.log(`disk ${at} had ${size} MiB on the source cluster, not ${disk.size} MiB`);
    await ctx.commit(`grow-${at}`, [
      {
        type: 'disk-grow',
        time: ctx.wall(),
        uuid,
        if_epoch: 1,
        disk: disk.uuid,
        size,
        ...(isInProject(ctx, uuid) && { measured: true }),
      },
    ]);
    for (const node of disk.mirror?.nodes ?? [primary_node])
      await ctx.step(`grow-${at}`, node, 'disk.grow', { disk: disk.uuid }, { tolerate_lost: true });
  }
  if (name !== from.instance_name && os !== '')
    await runRenameScript(ctx, uuid, primary_node, from.instance_name);
}
