/**
 * Creates a stopped, temporary instance (the copy) for a rehearsal, which is a test of disaster recovery. The
 * copy is restored from a recovery point, a backup that a paired cluster (site) has sent. The job locks
 * neither the recovery points nor the standby, which is the instance that would take over in a real disaster.
 */

import type { StateView } from '../../../../config/api.ts';
import { isLocal, isReplicated } from '../../../../config/disk-templates.ts';
import { parametersConcerning } from '../../../../config/hypervisors/host-access.ts';
import { withoutSmbiosUuid } from '../../../../config/hypervisors/smbios-uuid.ts';
import type { Instance, LockRequest, Params } from '../../../../config/model.ts';
import { fillHvParams } from '../../../../config/params.ts';
import type { RunContext } from '../../../engine/op-context.ts';
import { name, parser } from '../../../params.ts';
import { whyUnusable } from '../../../planning/pick-node.ts';
import { summary } from '../../../summary.ts';
import { type Opcode, OpError } from '../../../types.ts';
import { backup_id } from '../../backup/target-lookup.ts';
import { clusterOf, diskLocks, findInstance, moveLocks } from '../../common/lookup.ts';
import type { CreateSettings } from '../../instance/create/create-params.ts';
import type { FillTarget } from '../../instance/create/data-source.ts';
import { createInstance } from '../../instance/create/instance-create.ts';
import { machineForTest } from '../../instance/machine/new-machine.ts';
import { needStandby, placePoint } from '../bring-to-point.ts';
import { creationOf, standbyTemplate, usableTemplates } from '../standby/create.ts';
import { standbyPools } from '../standby/pools.ts';
import { order_tag, type Point, standbySettings } from '../standby/settings.ts';
import { canIsolate, isolate, type NewNetwork } from './networks.ts';

const parse = parser({ site_name: name, instance_uuid: name, point: backup_id, new_name: name });

type Given = ReturnType<typeof parse>;

interface CopyPlan {
  readonly settings: CreateSettings;
  readonly networks: readonly NewNetwork[];
}

/**
 * Clears the hypervisor parameters for host devices, because they could connect the copy to a real network or
 * device.
 */
function withoutHostDevices(
  state: StateView,
  guest: Pick<Instance, 'hypervisor' | 'os' | 'hvparams'>,
): Params {
  const filled = fillHvParams(clusterOf(state), guest);
  const set = parametersConcerning(guest.hypervisor, 'host-device').filter((each) => filled[each]);
  return { ...guest.hvparams, ...Object.fromEntries(set.map((each) => [each, ''])) };
}

/**
 * Chooses the copy's disk template. A copy needs no redundancy, so a local template replaces a replicated
 * one.
 */
function copyTemplate(state: StateView, usual: string): string {
  const usable = usableTemplates(state);
  if (usable.includes(usual) && !isReplicated(usual)) return usual;
  return usable.find(isLocal) ?? usual;
}

function planCopy(ctx: RunContext, given: Given, point: Point): CopyPlan {
  const { state } = ctx;
  const replica = needStandby(state, given.instance_uuid);
  const { site } = replica;
  const standby = state.get('instances', replica.instance);
  const { original_uuid, ...wanted } = standbySettings(state, replica, point);
  const isolated = canIsolate(wanted.hypervisor) ? wanted.nics.map((nic) => isolate(ctx, site, nic)) : [];
  const usual = standby?.disk_template ?? standbyTemplate(state, site, point.settings);
  const template = point.settings.disks.length > 0 ? copyTemplate(state, usual) : usual;
  // The standby's node is preferred. It has memory reserved for the standby, and a real takeover would use it
  // too.
  const node = state.get('nodes', standby?.owner.node ?? '');
  const pnode = node && whyUnusable(node).length === 0 && !isReplicated(template) ? node.uuid : null;
  const pools = standbyPools(state, site, point.settings, template, pnode ? [pnode] : undefined);
  const settings: CreateSettings = {
    ...creationOf({ ...wanted, name: given.new_name }, point.settings, template, pools),
    ...(wanted.machine && { machine: machineForTest(wanted.machine) }),
    pnode,
    os_type: standby?.os || null,
    hvparams: withoutSmbiosUuid(withoutHostDevices(state, { ...wanted, os: standby?.os ?? '' })),
    nics: isolated.map(({ nic }) => nic),
    tags: wanted.tags.filter((tag) => order_tag.test(tag)),
    project: null,
    rehearsal: {
      site,
      name: wanted.name,
      identity: wanted.machine?.cloud_init_id ?? original_uuid ?? replica.instance,
    },
  };
  return { settings, networks: isolated.map(({ network }) => network) };
}

const locks = ({ new_name }: Given, state: StateView): readonly LockRequest[] =>
  findInstance(state, new_name) ? diskLocks(state, new_name) : moveLocks(state, new_name, null);

export const replicaCopy: Opcode<Given> = {
  id: 'OP_REPLICA_COPY',
  version: 1,
  rights: 'internal',
  parse,
  summary: ({ new_name }) => summary('OP_REPLICA_COPY', new_name),
  locks,
  locksLeft: locks,
  effectOnGuest: () => 'none',
  async run(ctx: RunContext, given) {
    const { backup, node } = await ctx.learn('point', () =>
      placePoint(ctx, given.instance_uuid, given.point),
    );
    const point = await ctx.step('find', node, 'backup.find', backup);
    const { settings, networks } = await ctx.learn('copy', () => planCopy(ctx, given, point));
    await ctx.commit(
      'networks',
      networks.map((network) => ({ type: 'rehearsal-network', time: ctx.wall(), network })),
    );
    async function fill({ instance }: FillTarget): Promise<void> {
      const load = (new_disks: boolean): Promise<unknown> =>
        ctx.step('load', instance.primary_node, 'backup.load', {
          ...backup,
          instance: instance.uuid,
          new_disks,
        });
      // The load is retried once, because a job that was already merging the recovery points may have
      // replaced this point's files.
      await load(true).catch((error: unknown) =>
        error instanceof OpError ? load(false) : Promise.reject(error),
      );
    }
    await createInstance(ctx, { ...settings, data_source: { kind: 'backup', fill } });
    return null;
  },
};
