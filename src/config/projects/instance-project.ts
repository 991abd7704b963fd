/**
 * The command that moves an instance between projects. Its disks and snapshots move with it. enforce.ts then
 * checks the quota and the other rules of the new project.
 */

import * as z from 'zod';
import { because } from '../../errors/error-info.ts';
import * as is from '../field-schemas.ts';
import { checkNicFilters } from '../firewall/check-filters.ts';
import { nicFilter } from '../firewall/nic-filter.ts';
import { networkOfNic } from '../firewall/policy.ts';
import type { Instance } from '../model.ts';
import { command } from '../store/declare-command.ts';
import { type Draft, touched } from '../store/draft.ts';
import { refuse } from '../store/refused.ts';
import { withSourceCheck } from './boundaries.ts';

/**
 * If `project` is null, the instance leaves its project. Its NICs then keep the checks of their source
 * addresses, which the project required.
 */
export const instance_project = command({
  level: 4,
  fields: { uuid: is.id, project: z.nullable(is.name) },
  apply(draft, { uuid, project, time }): void {
    const { project: former = null, running_size, ...instance } = draft.instance(uuid);
    if (project === former) return;
    if (instance.retired !== undefined)
      refuse(
        'in-use',
        `instance ${instance.name} still uses disks or NICs that were changed; restart it first: skein instance reboot ${instance.name}`,
      );
    draft.put(
      'instances',
      uuid,
      touched(
        project === null
          ? instance
          : joined(draft, { ...instance, ...(running_size && { running_size }) }, project),
        time,
      ),
    );
  },
});

function joined(draft: Draft, instance: Instance, project: string): Instance {
  for (const [index, nic] of instance.nics.entries()) {
    const network = networkOfNic(draft, nic);
    const gains_check = !('source_check' in nic.nicparams) && !nicFilter(nic, network).source_check;
    if (network !== undefined && gains_check && nic.ip === null)
      refuse(
        'invalid',
        `NIC ${index} of instance ${instance.name} has no address, so the source check of a project would block its traffic; set its ip or its source_check first`,
        because('project-refuses'),
      );
  }
  const after = { ...instance, project, nics: instance.nics.map(withSourceCheck) };
  checkNicFilters(draft, after);
  return after;
}
