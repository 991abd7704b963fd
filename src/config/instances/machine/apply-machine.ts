/**
 * The commands that change the record of a machine, and the rule that fits every record to its instance
 * after each command. None of them raises the instance's serial number, because no setting changes.
 */

import { disksOf } from '../../copies/survivors.ts';
import * as is from '../../field-schemas.ts';
import { hypervisorHas } from '../../hypervisors/index.ts';
import { cluster_key } from '../../keys.ts';
import { levelHas } from '../../levels.ts';
import type { Instance } from '../../model.ts';
import { changed, type Transition } from '../../projects/changes.ts';
import { sameData } from '../../store/canonical.ts';
import { command } from '../../store/declare-command.ts';
import type { Draft } from '../../store/draft.ts';
import { refuse } from '../../store/refused.ts';
import { checkEpoch } from '../epoch.ts';
import { withObserved } from './observed.ts';
import { machineOf } from './record.ts';
import { holderOfIdentity, restoreMachine } from './saved.ts';
import { type Machine, observation, savedMachine } from './schemas.ts';

export const machine_commands = {
  /** Replaces the record, as for a standby whose original has changed. */
  'machine-set': command({
    level: 7,
    fields: { uuid: is.id, machine: savedMachine },
    apply(draft, command): void {
      const instance = draft.instance(command.uuid);
      const machine = restoreMachine(command.machine, instance, disksOf(draft, instance), instance.nics);
      refuseTakenIdentity(draft, instance, machine);
      draft.put('instances', instance.uuid, { ...instance, machine });
    },
  }),
  /** The instance's owner reports what its guest sees. */
  'machine-observed': command({
    level: 7,
    fields: { uuid: is.id, if_epoch: is.ordinal, seen: observation },
    apply(draft, { uuid, if_epoch, seen }): void {
      const instance = draft.instance(uuid);
      checkEpoch(instance, if_epoch);
      draft.put('instances', uuid, { ...instance, machine: withObserved(machineOf(draft, instance), seen) });
    },
  }),
};

/** The other instance is not named, because it may belong to another project. */
export function refuseTakenIdentity(
  draft: Draft,
  { uuid, name, rehearsal }: Pick<Instance, 'uuid' | 'name' | 'rehearsal'>,
  machine: Machine,
): void {
  if (rehearsal === undefined && holderOfIdentity(draft.values('instances'), machine, uuid))
    refuse(
      'exists',
      `another instance has the system UUID ${machine.system_uuid} that ${name} was to get; repeat the command to create a copy with an identity of its own`,
    );
}

const machine_inputs = ['machine', 'disks', 'nics', 'hvparams', 'os'] as const;

function fit(draft: Draft, instance: Instance, former: Machine | undefined): void {
  const machine = machineOf(draft, former ? { machine: former, ...instance } : instance);
  if (!sameData(machine, instance.machine)) draft.put('instances', instance.uuid, { ...instance, machine });
}

export function keepMachines(change: Transition): void {
  const hasRecords = (draft: Draft): boolean =>
    levelHas(draft.get('cluster', cluster_key)?.feature_level ?? 1, 'the record of a machine');
  const { before, after } = change;
  if (!hasRecords(after)) return;
  if (!hasRecords(before))
    for (const each of [...after.values('instances')]) {
      const is_observed = hypervisorHas(each.hypervisor, 'qemu') && !each.forthcoming;
      const machine = { ...machineOf(after, each), ...(is_observed && { is_derived: true as const }) };
      after.put('instances', each.uuid, { ...each, machine });
    }
  for (const [was, now] of [...changed(change, 'instances')])
    if (now && machine_inputs.some((name) => was?.[name] !== now[name])) fit(after, now, was?.machine);
}
