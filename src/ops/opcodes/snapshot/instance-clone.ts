/**
 * Creates an instance with the settings and the data of another one, or of one of its snapshots. The clone
 * has its own UUID, which is its cloud-init identity, and new MAC and pool addresses. It shares no storage
 * with its source.
 */

import { isIPv6 } from 'node:net';
import type { StateView } from '../../../config/api.ts';
import { doubtOf } from '../../../config/copies/doubt.ts';
import { template_names } from '../../../config/disk-templates.ts';
import { withoutSmbiosUuid } from '../../../config/hypervisors/smbios-uuid.ts';
import { saveMachine, withoutIdentity } from '../../../config/instances/machine/saved.ts';
import type { Disk, Nic, Params } from '../../../config/model.ts';
import { addressesOf } from '../../../config/networks/pool.ts';
import { findNamedInstance } from '../../engine/full-names.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { instanceHooks } from '../../hooks/declare-hooks.ts';
import { instance as instanceSubject } from '../../hooks/hook-subjects.ts';
import { droppedTagWarnings, memberCopy } from '../../members/member-copy.ts';
import { flag, name, nullable, oneOf, optional, parser } from '../../params.ts';
import { summary } from '../../summary.ts';
import type { Opcode } from '../../types.ts';
import { warnOfDoubtfulSource } from '../backup/doubt-warning.ts';
import {
  diskLocks,
  type InstanceFacts,
  instance_ref,
  instanceFacts,
  needInstance,
  refOf,
} from '../common/lookup.ts';
import {
  checkPoolMap,
  namedPoolOf,
  type PoolChoice,
  paramsOfCopy,
  pool_choice_params,
} from '../disk/copied-pool.ts';
import { carriedParams } from '../disk/own-params.ts';
import { diskHomeOf } from '../disk/sub-directory.ts';
import { needRecordedSizes } from '../disk/whole-volumes.ts';
import {
  type CreateParams,
  type CreateSettings,
  parseCreate,
  recordedSettings,
} from '../instance/create/create-params.ts';
import type { FillTarget } from '../instance/create/data-source.ts';
import { createInstance, instanceCreate } from '../instance/create/instance-create.ts';
import { runRenameScript } from '../instance/instance-rename.ts';
import type { DiskRequest, NicRequest } from '../instance/instance-spec.ts';
import { isInProject } from '../project/project-limits.ts';
import { needReadableDisks, takeSnapshot } from './snapshot-create.ts';
import { findSource, needReadySnapshot, warnIfDamaged } from './snapshot-lookup.ts';
import { removeSnapshots } from './snapshot-remove.ts';

const parse = parser({
  ...instance_ref,
  new_name: name,
  snapshot_name: nullable(name),
  disk_template: nullable(oneOf(...template_names)),
  ...pool_choice_params,
  pnode: nullable(name),
  snode: nullable(name),
  start: optional(flag, true),
  freeze: optional(flag, true),
  wait_for_sync: optional(flag, true),
  ignore_ipolicy: optional(flag, false),
});

interface CloneParams extends PoolChoice {
  readonly source: string;
  readonly snapshot: string | null;
  readonly freeze: boolean;
  /** The request that creates the clone, without the settings that come from the source. */
  readonly create: CreateParams;
}

interface Source {
  readonly facts: InstanceFacts;
  /** The UUID of the snapshot to clone, or null to clone the current disks. */
  readonly snapshot: string | null;
  readonly create: CreateSettings;
  /** The source's IP addresses that are not from a pool. The clone does not get them. */
  readonly dropped: readonly string[];
  /** The source's tags. Undefined if a leader of an earlier release began the job. */
  readonly tags?: readonly string[];
}

function nicLike(nic: Nic): NicRequest {
  const ips = nic.network === null ? [] : addressesOf(nic).map((ip) => (isIPv6(ip) ? 'pool6' : 'pool4'));
  return { name: nic.name, network: nic.network, nicparams: nic.nicparams, mac: null, ips };
}

function diskLike(disk: Disk | undefined, size_mib: number, paramsFor: (disk: Disk) => Params): DiskRequest {
  // The disk may no longer exist. A replicated copy of another cluster's instance loses a disk when its
  // original does, but keeps its snapshots.
  if (disk === undefined) return { size_mib, mode: 'rw', name: null };
  const { mode, role } = disk;
  return { size_mib, mode, name: disk.name, ...(role && { role }), params: paramsFor(disk) };
}

function describeSource(ctx: RunContext, given: CloneParams): Source {
  const { state } = ctx;
  const facts = instanceFacts(state, given.source);
  const instance = needInstance(state, facts.uuid);
  const snapshot = given.snapshot === null ? null : needReadySnapshot(state, facts, given.snapshot);
  if (snapshot === null && facts.disks.length > 0) needReadableDisks(ctx, facts);
  const sized = snapshot?.volumes ?? facts.disks.map(({ spec }) => ({ disk: spec.uuid, size: spec.size }));
  const { hypervisor, hvparams, beparams, osparams, osparams_private = null, tags, os } = instance;
  const disk_template = given.create.disk_template ?? instance.disk_template;
  checkPoolMap(state, given);
  const paramsFor = (disk: Disk): Params => {
    const original = { ...disk, pool: namedPoolOf(state, disk, instance.owner.node) };
    return paramsOfCopy(state, original, disk_template, given, carriedParams(disk, disk_template));
  };
  const copied = sized.map(({ disk }) => disk);
  const create = recordedSettings({
    ...given.create,
    hypervisor,
    hvparams: withoutSmbiosUuid(hvparams),
    beparams,
    osparams,
    osparams_private,
    tags,
    disk_template,
    project: instance.project ?? null,
    skein_description: instance.description ?? null,
    os_type: os === '' ? null : os,
    file_storage_dir: diskHomeOf(state, instance).sub_directory,
    machine: withoutIdentity(saveMachine(state, { ...instance, disks: copied })),
    nics: instance.nics.map(nicLike),
    disks: sized.map(({ disk, size }) => diskLike(state.get('disks', disk), size, paramsFor)),
  });
  const dropped = instance.nics.flatMap((nic) => (nic.network === null ? addressesOf(nic) : []));
  return { facts, snapshot: snapshot?.uuid ?? null, create: memberCopy(ctx, create), dropped, tags };
}

/**
 * Returns the UUID of the clone's disk for each copied disk. The clone may have an extra disk for UEFI or TPM
 * state, which the source got after the snapshot.
 */
function targetDisks({ create }: Source, { disks }: FillTarget): readonly string[] {
  const data_disks = disks.filter(({ role }) => role === undefined);
  return create.disks.map(
    ({ role }) => (role === undefined ? data_disks.shift()! : disks.find((disk) => disk.role === role)!).uuid,
  );
}

async function copyDisks(ctx: RunContext, source: Source, plan: FillTarget, freeze: boolean): Promise<void> {
  const { facts } = source;
  const node = plan.instance.primary_node;
  const target = { instance: plan.instance.uuid, disks: targetDisks(source, plan) };
  const restore = async (snapshot: string): Promise<void> => {
    const from = await findSource(ctx, snapshot, node);
    await ctx.step('restore', node, 'snapshot.restore', { snapshot, from, ...target });
  };
  if (source.snapshot !== null) return restore(source.snapshot);
  if (node === facts.owner.node) {
    await needRecordedSizes(ctx, facts);
    await ctx.step('clone', node, 'instance.clone', { source: facts.uuid, freeze, ...target });
    await warnOfDoubtfulSource(ctx, 'the clone', doubtOf(ctx.state, ctx.state.get('instances', facts.uuid)));
    return;
  }
  // Cloning to another node needs a temporary snapshot. Only the source's node can capture the disks at one
  // instant, and only the clone's node may write the clone's disks.
  const request = {
    name: `clone-job-${ctx.job}`,
    description: `temporary, for the clone ${plan.instance.name}`,
    temporary: isInProject(ctx, facts.uuid),
    freeze,
  };
  const { uuid } = await takeSnapshot(ctx, facts, request, false);
  await restore(uuid);
  await removeSnapshots(ctx, [uuid]);
}

const sourceLocks = (given: CloneParams, state: StateView) => diskLocks(state, given.source);

export const instanceClone: Opcode<CloneParams> = {
  id: 'OP_INSTANCE_CLONE',
  version: 1,
  hooks: instanceHooks('instance-add', {
    subject: (scene) =>
      instanceSubject({
        ...scene,
        input: { OP_ID: scene.input.OP_ID, instance_name: scene.input['new_name'] },
      }),
    env: () => ({ ADD_MODE: 'import' }),
  }),
  rights: {
    kind: 'instance',
    verb: 'modify',
    params: [
      'new_name',
      'snapshot_name',
      'disk_template',
      'pool',
      'pool_map',
      'pnode',
      'snode',
      'start',
      'freeze',
      'wait_for_sync',
    ],
    copies: true,
    permit(check, op) {
      const tags = findNamedInstance(check.state, String(op['instance_name']))?.tags ?? [];
      if (tags.length > 0) check.needName('instance', 'tag', op['new_name']);
      return op;
    },
  },
  parse(input) {
    const { instance_name, instance_uuid, new_name, snapshot_name, freeze, pool, pool_map, ...rest } =
      parse(input);
    const empty = {
      mode: 'create',
      disks: [],
      nics: [],
      no_install: true,
      name_check: false,
      ip_check: false,
    };
    return {
      source: refOf('instance_name', instance_name, instance_uuid),
      snapshot: snapshot_name,
      freeze,
      pool,
      pool_map,
      create: parseCreate({ OP_ID: instanceCreate.id, instance_name: new_name, ...empty, ...rest }),
    };
  },
  summary: (given) => summary('OP_INSTANCE_CLONE', given.source),
  locks: (given, state) => [...instanceCreate.locks(given.create, state), ...sourceLocks(given, state)],
  locksLeft(given, state, plan) {
    const own = instanceCreate.locksLeft?.(given.create, state, plan);
    return own ? [...own, ...sourceLocks(given, state)] : null;
  },
  effectOnGuest: ({ create }, name) => (name === create.name ? 'power' : 'none'),
  async run(ctx: RunContext, given) {
    const source = await ctx.learn('source', () => describeSource(ctx, given));
    if (source.snapshot !== null) await warnIfDamaged(ctx, source.snapshot);
    if (source.dropped.length > 0)
      await ctx.log(
        `the clone gets no address in place of ${source.dropped.join(', ')}, which is not from a pool`,
        'warning',
      );
    for (const warning of droppedTagWarnings(source.tags ?? [], source.create))
      await ctx.log(warning, 'warning');
    const fill = async (plan: FillTarget): Promise<void> => {
      if (source.create.disks.length === 0) return;
      await copyDisks(ctx, source, plan, given.freeze);
      const { uuid, primary_node, os } = plan.instance;
      if (os !== '') await runRenameScript(ctx, uuid, primary_node, source.facts.name);
    };
    return await createInstance(ctx, { ...source.create, data_source: { kind: 'clone', fill } });
  },
};
