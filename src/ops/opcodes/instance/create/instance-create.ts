/**
 * Creates an instance: checks everything, adds it to the configuration as stopped, creates its disks,
 * installs its OS and starts it. Any failure rolls all of that back. A forthcoming instance (a reservation of
 * a name and of capacity) is only added. It is created later by a "commit", which instance-commit.ts plans.
 */

import { withoutData } from '../../../../config/copies/permitted.ts';
import { volumeSpec } from '../../../../config/disks/volume.ts';
import { newer_note, withoutNewer } from '../../../../config/hypervisors/newer-parameters.ts';
import { isSmbiosUuidTaken, withoutSmbiosUuid } from '../../../../config/hypervisors/smbios-uuid.ts';
import { importedUuid } from '../../../../config/instances/imported-uuid.ts';
import {
  holderOfIdentity,
  type MachineWish,
  withoutIdentity,
} from '../../../../config/instances/machine/saved.ts';
import { jobKey } from '../../../../config/keys.ts';
import { fillHvParams } from '../../../../config/params.ts';
import type { RunContext } from '../../../engine/op-context.ts';
import { backupEnv, instanceHooks, paramEnv } from '../../../hooks/declare-hooks.ts';
import { candidateLocks } from '../../../planning/opportunistic.ts';
import { summary } from '../../../summary.ts';
import type { Opcode } from '../../../types.ts';
import {
  disksOf,
  type FoundBackup,
  findBackup,
  nicsOf,
  withBackupParams,
  withBackupState,
} from '../../backup/instance-import.ts';
import { expectDisks, takeDisks } from '../../backup/receive-disks.ts';
import {
  cluster_shared,
  clusterOf,
  diskLocks,
  findInstance,
  findNode,
  nodeLock,
} from '../../common/lookup.ts';
import { adoptVolume, withAdoptedSizes } from '../../disk/adoption.ts';
import { placed } from '../../disk/new-disks.ts';
import { waitForSync } from '../../disk/secondary-replica.ts';
import { replacedNicWarnings } from '../../firewall/filter-warnings.ts';
import { type HelperPlan, installByHelper, planHelper } from '../helper-install.ts';
import { intoReserved } from '../instance-commit.ts';
import { runRenameScript } from '../instance-rename.ts';
import { setAdminState } from '../instance-steps.ts';
import { machineForTest, machineIn } from '../machine/new-machine.ts';
import { sentMachine } from '../machine/sent-machine.ts';
import { openScreenWarning } from '../open-console.ts';
import { osParamTexts, sealedOsParams } from '../os-check.ts';
import { warnOfUnreadParams, writeOsImage } from '../os-image.ts';
import { trunkWarning } from '../trunk-warning.ts';
import { type CheckedPlan, checkSecond, planAndCheck, runsScripts } from './create-checks.ts';
import { type CreateParams, parseCreate, recordedSettings } from './create-params.ts';
import type { Plan } from './create-plan.ts';
import { isNewSystem, type NewSystem } from './data-source.ts';

export const instanceCreate: Opcode<CreateParams> = {
  id: 'OP_INSTANCE_CREATE',
  version: 2,
  hooks: instanceHooks('instance-add', {
    env: (scene) => ({ ...paramEnv({ ADD_MODE: 'mode' })(scene), ...backupEnv(scene) }),
  }),
  rights: {
    kind: 'instance',
    verb: 'create',
    params: [
      'disks',
      'nics',
      'disk_template',
      'beparams',
      'wait_for_sync',
      'osparams',
      'osparams_private',
      'osparams_secret',
      'force_variant',
      'name_check',
      'ip_check',
      'mode',
      'hypervisor',
      'os_type',
      'no_install',
      'pnode',
      'snode',
      'group_name',
      'start',
      'tags',
      'skein_description',
      'forthcoming',
      'commit',
    ],
  },
  parse: parseCreate,
  summary: (given) => summary('OP_INSTANCE_CREATE', given.name),
  locks(given, state) {
    if (given.commit) return diskLocks(state, given.name);
    const named = [given.pnode, given.snode].flatMap((ref) =>
      ref === null ? [] : (findNode(state, ref) ?? []),
    );
    const nodes =
      given.pnode !== null && named.length > 0
        ? named.map((node) => nodeLock(node.uuid, false))
        : candidateLocks(state, given.opportunistic_locking);
    return [cluster_shared, { name: `instance/${given.name}`, exclusive: true }, ...nodes];
  },
  // The locks of the nodes that were not chosen are released early, because an installation takes minutes.
  locksLeft: ({ commit, name }, state) =>
    !commit && findInstance(state, name)?.name === name ? diskLocks(state, name) : null,
  run(ctx: RunContext, given) {
    const job = ctx.state.get('jobs', jobKey(ctx.job));
    const uuid = job && importedUuid(job, ctx.op);
    return createInstance(ctx, uuid ? { ...given, uuid } : given);
  },
};

/** Returns the name of the primary node, in a list. */
export async function createInstance(ctx: RunContext, asked: CreateParams): Promise<readonly string[]> {
  const source = asked.data_source;
  const found = source.kind === 'import' ? await findBackup(ctx, source.from) : null;
  const settings =
    found === null
      ? await withAdoptedSizes(ctx, asked)
      : await ctx.learn('as-it-was', () => recordedSettings(withBackupDefaults(ctx, asked, found)));
  const sent = source.kind === 'remote-import' && sentMachine(source.sender, settings);
  const given = { ...settings, ...(sent && { machine: sent }), data_source: source };
  const { plan, by_helper } = await planAndCheck(ctx, given, found);
  const { instance, disks, epoch = 1 } = plan;
  const node = instance.primary_node;
  const open_screen = openScreenWarning(fillHvParams(clusterOf(ctx.state), instance));
  if (open_screen) await ctx.log(open_screen, 'warning');
  if (found) await warnOfNewer(ctx, found.backup);
  for (const text of replacedNicWarnings(found?.backup.nics ?? [], instance.nics))
    await ctx.log(text, 'warning');
  const trunk = trunkWarning(ctx.state, instance, instance.nics);
  if (trunk) await ctx.log(trunk, 'warning');
  const helper = by_helper ? await ctx.learn('helper', () => planHelper(ctx, plan)) : null;
  await checkSecond(ctx, plan);
  const listens = source.kind === 'remote-import' && !given.forthcoming;
  const offer = listens ? await expectDisks(ctx, instance, disks, source.sender) : null;

  const time = ctx.wall();
  const add = {
    type: 'instance-add',
    time,
    instance,
    disks,
    boot: plan.boot,
    ...(given.beyond_quota && { beyond_quota: true as const }),
  } as const;
  const remove = withoutData({ type: 'instance-remove', time, uuid: instance.uuid, if_epoch: epoch });
  const restored = given.continues_replica
    ? [{ type: 'replica-restore', time, instance: instance.uuid } as const]
    : [];
  if (plan.reserved) await ctx.commit('add', [remove, add], [remove, { ...add, ...plan.reserved }]);
  else await ctx.commit('add', [add, ...restored], [remove]);
  if (given.forthcoming) return [plan.node_name];
  await createDisks(ctx, plan, given);
  if (isNewSystem(source)) await install(ctx, plan, source, given, helper);
  else if (source.kind === 'import') await restore(ctx, plan, found!, source.compress);
  else if (source.kind === 'remote-import') await takeDisks(ctx, instance, disks, source.sender, offer!);
  else if (source.kind !== 'adoption') await source.fill(plan);
  // The commit of a reservation is not rolled back from here on. Otherwise a later commit would start a
  // second guest with the same UUID and the same epoch (ownership counter), which fencing could not tell from
  // the first.
  if (given.commit) ctx.pointOfNoReturn();
  if (given.start) {
    await ctx.commit('admin-up', [setAdminState(ctx, instance.uuid, 'up', 'admin')]);
    await ctx.step(
      'start',
      node,
      'instance.start',
      { instance: instance.uuid, epoch, hvparams: {}, paused: false },
      {
        undo: {
          verb: 'instance.cleanup',
          args: { instance: instance.uuid, name: instance.name, hypervisor: instance.hypervisor },
        },
      },
    );
  }
  if (given.wait_for_sync) await waitForSync(ctx, instance);
  return [plan.node_name];
}

async function createDisks(ctx: RunContext, { instance, disks }: Plan, given: CreateParams): Promise<void> {
  const node = instance.primary_node;
  for (const [index, disk] of disks.entries()) {
    const { uuid } = disk;
    const spec = volumeSpec(disk, instance.name, index);
    const adopt = given.disks[index]?.adopt;
    if (adopt !== undefined) {
      await adoptVolume(ctx, node, { template: instance.disk_template, spec }, adopt);
      continue;
    }
    const undo = { verb: 'disk.remove', args: { template: instance.disk_template, disk: spec } } as const;
    await ctx.step(`create-disk-${index}`, node, 'disk.create', { disk: uuid }, { undo });
    const second = disk.mirror?.nodes[1];
    if (second !== undefined)
      await ctx.step(`create-second-${index}`, second, 'disk.create', { disk: uuid }, { undo });
  }
}

async function install(
  ctx: RunContext,
  plan: CheckedPlan,
  source: NewSystem,
  given: CreateParams,
  helper: HelperPlan | null,
): Promise<void> {
  const { instance, disks } = plan;
  const node = instance.primary_node;
  await writeOsImage(ctx, node, { instance: instance.uuid, image: plan.image });
  if (source.kind === 'images')
    for (const [at, disk] of placed(instance.name, disks).entries()) {
      const image = source.disk_images[at] ?? '';
      const from = image.startsWith('/') ? plan.files_node : undefined;
      const args = { instance: instance.uuid, image, disk, ...(from && { from }) };
      // The name of an import's temporary image depends on its route, and means nothing to the user.
      await writeOsImage(ctx, node, args, 'of the imported guest');
    }
  if (plan.image !== '' && helper === null)
    await warnOfUnreadParams(ctx, instance.osparams, given.osparams_private, given.osparams_secret);
  if (helper !== null) await installByHelper(ctx, instance, helper, given);
  // As in Ganeti, the `create` script is skipped if an image was written, because most scripts would
  // overwrite the image with a new file system.
  else if (plan.image === '' && runsScripts(plan, given)) {
    const osparams = osParamTexts(instance.osparams);
    const sealed = sealedOsParams(given.osparams_secret);
    const forced = given.force_variant ? ({ force_variant: true } as const) : {};
    const args = { instance: instance.uuid, reinstall: false, osparams, ...sealed, ...forced };
    await ctx.step('install', node, 'os.create', args);
  }
}

/** Names the parameters that {@link withBackupDefaults} leaves out. */
export async function warnOfNewer(ctx: RunContext, backup: FoundBackup['backup']): Promise<void> {
  const { lost } = withoutNewer(backup.hypervisor, backup.hvparams, clusterOf(ctx.state).feature_level);
  if (lost.length > 0) await ctx.log(`${newer_note}: ${lost.join(', ')}`, 'warning');
}

/** Settings that the request leaves out come from the backup. */
export function withBackupDefaults(
  ctx: RunContext,
  asked: CreateParams,
  { backup }: FoundBackup,
  saved: MachineWish = machineIn(backup),
): CreateParams {
  const of_copy = asked.is_test_copy ? machineForTest(saved) : withoutIdentity(saved);
  const machine = asked.name === backup.name ? saved : of_copy;
  if (asked.commit) return { ...intoReserved(ctx.state, asked, backup), machine };
  const { os, disk_template, hypervisor } = backup;
  const template = asked.disk_template ?? (disk_template || clusterOf(ctx.state).enabled_disk_templates[0]!);
  const choice = { pool: asked.skein_pool, pool_map: asked.skein_pool_map };
  const usable = withoutNewer(hypervisor, backup.hvparams, clusterOf(ctx.state).feature_level);
  const instances = ctx.state.list('instances');
  const is_copy =
    asked.name !== backup.name ||
    isSmbiosUuidTaken(usable.hvparams, instances) ||
    holderOfIdentity(instances, machine) !== undefined;
  return {
    ...asked,
    machine,
    disk_template: asked.disk_template ?? (disk_template || null),
    hypervisor: asked.hypervisor ?? hypervisor,
    os_type: asked.os_type ?? (os === '' ? null : os),
    hvparams: { ...(is_copy ? withoutSmbiosUuid(usable.hvparams) : usable.hvparams), ...asked.hvparams },
    beparams: { ...backup.beparams, ...asked.beparams },
    osparams: { ...backup.osparams, ...asked.osparams },
    osparams_private: { ...backup.osparams_private, ...asked.osparams_private },
    skein_description: asked.skein_description ?? backup.description ?? null,
    tags: asked.tags.length > 0 ? asked.tags : backup.tags,
    nics: asked.nics.length > 0 || asked.skein_no_nics ? asked.nics : nicsOf(ctx, asked.name, backup),
    disks: withBackupState(
      withBackupParams(ctx.state, disksOf(asked.disks, backup), backup, template, choice),
      backup,
    ),
  };
}

async function restore(
  ctx: RunContext,
  { instance, disks }: Plan,
  { node, backup }: FoundBackup,
  compress: boolean,
): Promise<void> {
  const { primary_node, uuid } = instance;
  for (const [at, { uuid: image, size, role, dump }] of backup.disks.entries()) {
    const disk = role === undefined ? disks[at]! : disks.find((each) => each.role === role)!;
    await ctx.log(`restoring disk ${at} (${size} MiB) from backup ${backup.name}`);
    if (dump !== undefined) {
      const { path, size_bytes, by_script } = dump;
      const args = {
        disk: disk.uuid,
        from: node,
        path,
        size_bytes,
        os: by_script ? backup.os : null,
        compress,
      };
      await ctx.step(`restore-${at}`, primary_node, 'export.restore', args);
      continue;
    }
    const part = size < disk.size ? { image_mib: size } : {};
    const args = {
      disk: disk.uuid,
      from: node,
      name: backup.name,
      image,
      ...part,
      ...(compress && { compress }),
    };
    await ctx.step(`restore-${at}`, primary_node, 'backup.restore', args);
  }
  if (instance.name !== backup.name && instance.os !== '' && backup.disks.length > 0)
    await runRenameScript(ctx, uuid, primary_node, backup.name);
}
