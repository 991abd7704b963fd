/**
 * Pure functions that filter the settings of a cloned or restored instance that a member of a project (a user
 * of a tenant) creates. The copy does not inherit what an administrator has allowed for the original.
 */

import type { StateView } from '../../config/api.ts';
import type { Params } from '../../config/model.ts';
import { hostSettings } from '../opcodes/backup/restore-checks.ts';
import type { CreateSettings } from '../opcodes/instance/create/create-params.ts';
import type { NicRequest } from '../opcodes/instance/instance-spec.ts';
import { OpError } from '../types.ts';
import { projectOfJob, type Rules, reserved, type Scope } from './scope.ts';
import {
  be_rules,
  diskTemplate,
  hv_rules,
  isControlTag,
  isPolicyTag,
  newNic,
  os_rules,
  private_os_rules,
  refuseBootLoader,
} from './setting-rules.ts';

function onlyAllowed(params: Params, rules: Rules, scope: Scope): Params {
  const allowed = Object.entries(params).filter(([key, value]) => {
    try {
      return Object.hasOwn(rules, key) && rules[key]!(value, scope, key) === value;
    } catch (error) {
      if (error instanceof OpError) return false;
      throw error;
    }
  });
  return Object.fromEntries(allowed);
}

/**
 * Refuses hypervisor parameters that only an administrator may set. They are not silently dropped, because
 * without them the guest may fail to boot or be less confined.
 */
function refuseHostParams({ hypervisor, hvparams }: CreateSettings, scope: Scope): void {
  const [found] = [
    ...hostSettings({ hypervisor: hypervisor ?? '', hvparams }, onlyAllowed(hvparams, hv_rules, scope)),
    ...((hvparams['cpu_mask'] ?? 'all') === 'all' ? [] : ['cpu_mask']),
    ...(/^scsi-(block|generic)$/.test(String(hvparams['disk_type'])) ? ['disk_type'] : []),
  ];
  if (found !== undefined) throw reserved(`the hypervisor parameter ${found}, which the copy would get`);
}

function copiedNic(nic: NicRequest, scope: Scope): NicRequest {
  if (nic.network === null) throw reserved('a NIC without a network, which the copy would get');
  const { source_check: _check, extra_sources: _sources, ...nicparams } = nic.nicparams;
  newNic({ network: nic.network, firewall: nicparams['firewall'] ?? null }, scope, 'a NIC');
  return { ...nic, nicparams };
}

/**
 * Restricts the settings of a copy to those that a project member may use. Returns them unchanged unless this
 * is a member's job.
 * @param is_recreation True if the copy replaces a removed instance. It then keeps the tags that select it
 * for backup schedules and replication rules.
 * @throws OpError
 */
export function memberCopy(
  ctx: { readonly state: StateView; readonly job: number },
  settings: CreateSettings,
  is_recreation = false,
): CreateSettings {
  const project = projectOfJob(ctx);
  if (project === undefined) return settings;
  const scope = { state: ctx.state, project, op: { OP_ID: 'OP_INSTANCE_CREATE' } };
  refuseHostParams(settings, scope);
  refuseBootLoader(ctx.state, settings.hypervisor, settings.os_type ?? '');
  diskTemplate(settings.disk_template, scope, 'the disk template');
  const isReserved = is_recreation ? isPolicyTag : isControlTag;
  return {
    ...settings,
    project: project.name,
    beparams: onlyAllowed(settings.beparams, be_rules, scope),
    osparams: onlyAllowed(settings.osparams, os_rules, scope),
    osparams_private:
      settings.osparams_private && onlyAllowed(settings.osparams_private, private_os_rules, scope),
    tags: settings.tags.filter((tag) => !isReserved(ctx.state, tag)),
    nics: settings.nics.map((nic) => copiedNic(nic, scope)),
  };
}

/** A warning for each of the original's tags that its copy does not get. */
export function droppedTagWarnings(
  tags: readonly string[],
  copy: Pick<CreateSettings, 'name' | 'tags'>,
): readonly string[] {
  return tags
    .filter((tag) => !copy.tags.includes(tag))
    .map(
      (tag) => `${copy.name} does not get the tag ${tag}, because only a cluster administrator may set it`,
    );
}
