/**
 * Builds the commands that give an existing standby (the stopped copy of another cluster's instance) the
 * settings from a backup that the other cluster has sent.
 */

import type { JobCommand } from '../../../../config/copies/permitted.ts';
import { saveMachine } from '../../../../config/instances/machine/saved.ts';
import type { Instance } from '../../../../config/model.ts';
import { sameData } from '../../../../config/store/canonical.ts';
import type { RunContext } from '../../../engine/op-context.ts';
import { checkDevices } from '../../common/device-check.ts';
import { clusterOf, groupOfNode } from '../../common/lookup.ts';
import { checkHvConflicts } from '../../common/param-check.ts';
import { devicesOfStandby } from '../../device/copied-devices.ts';
import { planNics } from '../../instance/instance-spec.ts';
import { grantMachine, hasMachineRecords } from '../../instance/machine/new-machine.ts';
import type { StandbySettings } from './settings.ts';

/**
 * Returns the commands for the settings that differ. They do not rename the standby, because the job's lock
 * is tied to its name. Call it inside `ctx.learn`.
 */
export function settingChanges(
  ctx: Pick<RunContext, 'state' | 'draw' | 'wall'>,
  instance: Instance,
  wanted: StandbySettings,
): readonly JobCommand[] {
  const { state } = ctx;
  const { hvparams, beparams, osparams, description, project, tags } = wanted;
  const changes = { hvparams, beparams, osparams, description };
  const nics = planNics(state, wanted.nics, new Set(), ctx.draw).map((nic) => ({
    ...nic,
    uuid: instance.nics.find(({ mac }) => mac === nic.mac)?.uuid ?? nic.uuid,
  }));
  const after = { ...instance, ...changes };
  checkHvConflicts(clusterOf(state), after);
  checkDevices(clusterOf(state), groupOfNode(state, instance.owner.node), { ...after, nics }, []);
  const on = { time: ctx.wall(), uuid: instance.uuid };
  const commands: JobCommand[] = [];
  if (!sameData(after, { description: '', ...instance }))
    commands.push({ type: 'instance-set', ...on, if_epoch: null, changes });
  if (!sameData(nics, instance.nics)) commands.push({ type: 'instance-nics', ...on, nics });
  if (project !== (instance.project ?? null)) commands.push({ type: 'instance-project', ...on, project });
  if (!sameData(tags, instance.tags)) {
    const remove = instance.tags.filter((tag) => !tags.includes(tag));
    commands.push({ type: 'tags', ...on, kind: 'instance', add: tags, remove });
  }
  return commands;
}

/** Returns the commands for the standby's machine, which must come after those for its disks and NICs. */
export function machineChange(
  { state, wall }: Pick<RunContext, 'state' | 'wall'>,
  instance: Instance,
  { machine: wish }: StandbySettings,
): readonly JobCommand[] {
  if (wish === undefined || !hasMachineRecords(state)) return [];
  const { devices: _had, ...present } = saveMachine(state, instance);
  const { system_uuid, cloud_init_id } = present;
  const { devices: saved, ...granted } = grantMachine(state, wish, instance.uuid);
  const machine = { system_uuid, cloud_init_id, ...granted };
  const all = devicesOfStandby(state, instance, saved);
  const on = { time: wall(), uuid: instance.uuid };
  return [
    ...(sameData(machine, present) ? [] : [{ type: 'machine-set', ...on, machine } as const]),
    ...(sameData(all, instance.devices ?? [])
      ? []
      : [{ type: 'instance-devices', ...on, devices: all } as const]),
  ];
}
