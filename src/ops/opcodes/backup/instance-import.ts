/**
 * Creates an instance from an export. The disks get the exported data, and settings that the request does not
 * override are taken from the export.
 */

import type { StateView } from '../../../config/api.ts';
import { dataDisks } from '../../../config/disks/state-disks.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { wrongInput } from '../../params.ts';
import { OpError } from '../../types.ts';
import type { InstanceBackup } from '../../verbs/export-verbs.ts';
import { findNetwork, needNode } from '../common/lookup.ts';
import {
  checkPoolMap,
  namesPlace,
  type PoolChoice,
  paramsOfCopy,
  withoutPlace,
} from '../disk/copied-pool.ts';
import { restoredParams } from '../disk/own-params.ts';
import { stateDiskRequest } from '../disk/state-disks.ts';
import type { DiskRequest, NicRequest } from '../instance/instance-spec.ts';
import { warnOfDoubtfulSource } from './doubt-warning.ts';
import { hasExportVerbs } from './export-plan.ts';

export interface BackupSource {
  /** The node that has the export. If null, exactly one node must have it, and that node is used. */
  readonly node: string | null;
  readonly name: string;
  /** An absolute path on that node, which is tried before the name. */
  readonly path?: string;
}

/** The node that has a backup, and the settings that the backup contains. */
export interface FoundBackup {
  readonly node: string;
  readonly backup: InstanceBackup;
}

/**
 * @param path Ganeti's source path: the backup's directory, whose last component is the backup's name. If
 * null, the name of the instance is used.
 */
export function sourceOf(instance_name: string, node: string | null, path: string | null): BackupSource {
  const name = path?.split('/').findLast((part) => part !== '') ?? instance_name;
  return { node, name, ...(path?.startsWith('/') && { path }) };
}

export async function findBackup(ctx: RunContext, { node, name, path }: BackupSource): Promise<FoundBackup> {
  // Earlier releases record only the node, and never pass a path.
  const source = await ctx.learn('source', (): string | { uuid: string; path: string } => {
    if (node !== null) {
      const { uuid } = needNode(ctx.state, node);
      return path !== undefined && hasExportVerbs(ctx.state) ? { uuid, path } : uuid;
    }
    const having = ctx.state
      .list('nodes')
      .filter((each) => ctx.ports.live(each.uuid)?.backups?.includes(name) === true);
    if (having.length === 1) return having[0]!.uuid;
    const where =
      having.length === 0
        ? 'was not found on any node'
        : `exists on several nodes (${having.map((each) => each.name).join(', ')})`;
    throw new OpError(
      'OpPrereqError',
      `backup ${name} ${where}; specify the node with --src-node`,
      'unknown_entity',
    );
  });
  const { uuid, ...where } = typeof source === 'string' ? { uuid: source } : source;
  const backup: InstanceBackup | null = await ctx.step('describe', uuid, 'backup.describe', {
    name,
    ...where,
  });
  if (typeof source !== 'string' && backup?.files) await ctx.log(`using the export in ${backup.files.dir}`);
  for (const warning of backup?.warnings ?? []) await ctx.log(warning, 'warning');
  await warnOfDoubtfulSource(ctx, `the export ${name}`, backup?.doubt);
  if (backup !== null) return { node: uuid, backup };
  throw new OpError(
    'OpPrereqError',
    `node ${needNode(ctx.state, uuid).name} has no backup ${name}`,
    'unknown_entity',
  );
}

/**
 * Returns the requested disks, or the backup's disks if none were requested. The request may have more and
 * larger disks than the backup.
 */
export function disksOf(asked: readonly DiskRequest[], backup: InstanceBackup): readonly DiskRequest[] {
  const disks = dataDisks(backup.disks);
  if (asked.length === 0) return disks.map(({ size, mode, name }) => ({ size_mib: size, mode, name }));
  if (asked.length < disks.length)
    throw wrongInput(`too few disks: ${asked.length} specified, but the backup has ${disks.length}`);
  for (const [at, { size }] of disks.entries()) {
    const { size_mib } = asked[at]!;
    if (size_mib < size)
      throw wrongInput(
        `disk ${at} is too small: ${size_mib} MiB specified, but the backup needs at least ${size} MiB`,
      );
  }
  return asked;
}

/**
 * Adds the backup's state disks, which hold firmware or TPM state instead of guest data. They are stored
 * where the first disk is.
 */
export function withBackupState(
  disks: readonly DiskRequest[],
  backup: InstanceBackup,
): readonly DiskRequest[] {
  const state = backup.disks.flatMap(({ role, size }) =>
    role === undefined ? [] : { ...stateDiskRequest(role, disks[0]?.params), size_mib: size },
  );
  return [...disks, ...state];
}

/** Gives the disks the parameters that they have in the backup, unless the request overrides them. */
export function withBackupParams(
  state: StateView,
  disks: readonly DiskRequest[],
  backup: InstanceBackup,
  template: string,
  choice: PoolChoice,
): readonly DiskRequest[] {
  checkPoolMap(state, choice, backup.disks);
  return disks.map((disk, at) => {
    const { params = {}, pool } = dataDisks(backup.disks)[at] ?? {};
    // If the request names another storage provider, the parameters of the former provider are dropped,
    // because the new one would not know them.
    const is_other = (disk.params?.provider ?? params.provider) !== params.provider;
    const restored = restoredParams({ dev_type: is_other ? '' : backup.disk_template, params }, template);
    const original = { dev_type: backup.disk_template || template, params, pool };
    const leaves_pool = pool === undefined ? disk.params?.pool !== undefined : namesPlace(disk.params);
    const carried = leaves_pool
      ? withoutPlace(restored)
      : paramsOfCopy(state, original, template, choice, restored);
    const merged = { ...carried, ...disk.params };
    return Object.keys(merged).length === 0 ? disk : { ...disk, params: merged };
  });
}

/**
 * Returns the NICs of the backup. They keep their MAC and IP addresses only if the instance is restored under
 * its old name and the MAC address is unused. Any other instance gets new addresses. Call it inside
 * `ctx.learn`.
 */
export function nicsOf(
  { state }: RunContext,
  instance_name: string,
  backup: InstanceBackup,
): readonly NicRequest[] {
  return backup.nics.map(({ name, mac, ips, network, nicparams }) => {
    if (network !== null && findNetwork(state, network) === undefined)
      throw wrongInput(
        `the backup has a NIC in network ${network}, which no longer exists; specify the NICs with --net, or use --no-nics`,
      );
    const same = instance_name === backup.name && state.find('instances', `mac ${mac}`).length === 0;
    const fresh = network !== null && ips.length > 0 ? ['pool'] : [];
    return {
      name,
      network,
      nicparams,
      mac: same && mac !== '' ? mac : null,
      ips: same ? ips : fresh,
      ...(!same && fresh.length > 0 && { default_ips: true }),
    };
  });
}
