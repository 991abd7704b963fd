/**
 * Lists the settings of a request that have no effect on the new instance. They only cause warnings, because
 * earlier releases accepted them.
 */

import type { StateView } from '../../../../config/api.ts';
import { os_image_param, os_iso_param } from '../../../../config/instances/os-parameters.ts';
import { isStandby } from '../../../../config/sites/standby.ts';
import { ignoredTags } from '../../../planning/ignored-tags.ts';
import { groupOfNode } from '../../common/lookup.ts';
import { leftOutDevices } from '../../device/copied-devices.ts';
import { deviceLosses } from '../../device/instance-devices.ts';
import { unusedSubDirectory } from '../../disk/sub-directory.ts';
import { copiedSourceWarnings, nicWarnings } from '../../firewall/filter-warnings.ts';
import { copyWarnings, creationWarnings } from '../../image/cloud-init-warnings.ts';
import { memoryWarnings } from '../../image/image-hardware.ts';
import { lostIdentity, sharedUuid } from '../machine/new-machine.ts';
import { unusedDiscard } from '../unused-discard.ts';
import { unusedNicSettings } from '../unused-nic-settings.ts';
import type { CreateParams } from './create-params.ts';
import type { Plan } from './create-plan.ts';
import { isNewSystem } from './data-source.ts';

export function unusedSettings(state: StateView, given: CreateParams, plan: Plan): readonly string[] {
  const { instance, disks, node_name } = plan;
  const { group_name, data_source } = given;
  const found = [
    ...ignoredTags(instance.tags),
    ...unusedNicSettings(state, instance.nics),
    ...unusedDiscard(instance),
    ...nicWarnings(state, instance),
  ];
  const group = groupOfNode(state, instance.primary_node);
  if (group_name !== null && group_name !== group?.name && group_name !== group?.uuid)
    found.push(
      `the node group ${group_name} has no effect, because node ${node_name} was given and is not in it`,
    );
  if (data_source.kind !== 'clone') found.push(...unusedSubDirectory(given.file_storage_dir, disks));
  const secrets = Object.keys(given.osparams_secret ?? {});
  if (secrets.length > 0 && (data_source.kind !== 'os' || disks.length === 0))
    found.push(
      `these secret OS parameters have no effect, because no OS is installed: ${secrets.join(', ')}`,
    );
  if (given.skein_description && instance.description === undefined)
    found.push('the description is left out, because it needs feature level 4 (skein cluster upgrade)');
  const from_image =
    [os_image_param, os_iso_param].some((name) => instance.osparams[name]) ||
    (data_source.kind === 'images' && data_source.disk_images.length > 0);
  found.push(
    ...creationWarnings(state, instance, given.osparams_secret ?? {}, from_image && instance.os === ''),
  );
  found.push(...lostIdentity(given.machine, instance), ...sharedUuid(state, instance));
  if (!given.skein_devices) found.push(...leftOutDevices(state, given.machine?.devices, instance));
  else if (!instance.burnin) found.push(...deviceLosses(state, [], instance));
  if (isNewSystem(data_source)) found.push(...memoryWarnings(state, instance));
  const is_copy =
    data_source.kind === 'clone' || (data_source.kind === 'backup' && instance.original_uuid === undefined);
  // A disaster recovery copy of another cluster's instance (a standby), or a test copy of it (for a
  // rehearsal), is never in the same network as its original. It needs no warnings about conflicts.
  const is_apart = instance.rehearsal !== undefined || isStandby(state, instance.uuid);
  if (is_copy && !is_apart)
    found.push(...copyWarnings(state, instance), ...copiedSourceWarnings(instance.nics));
  return found;
}
