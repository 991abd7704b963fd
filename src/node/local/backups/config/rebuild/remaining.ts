/**
 * Lists the steps that the administrator still has to take after a configuration restore, in the order in
 * which to take them.
 */

import type { SavedDevicePool } from '../document.ts';
import { type Context, groupOf, instanceOf, isRestored } from './item.ts';

function poolText({ name, is_tied, devices }: SavedDevicePool): string {
  const models = [...Map.groupBy(devices, ({ model }) => model)].map(
    ([model, same]) => `${model} at ${same.map((device) => device.name).join(' ')}`,
  );
  return `${name} (${[is_tied ? 'tied' : 'interchangeable', ...models].join('; ')})`;
}

/** Returns the grants of device pools that the restored projects lack, each with its quota. */
function lostGrants(context: Context): readonly string[] {
  return context.saved.projects.flatMap(({ name, device_pools = {} }) => {
    if (!isRestored(context, 'projects', name)) return [];
    const granted = context.state.get('projects', name)?.device_pools ?? {};
    return Object.entries(device_pools)
      .filter(([pool]) => !Object.hasOwn(granted, pool))
      .map(([pool, limit]) => `${limit === null ? pool : `${pool}=${limit}`} to ${name}`);
  });
}

export function remainingWork(context: Context, is_read_only: boolean): readonly string[] {
  const { saved, state, target } = context;
  const listed = (text: string, names: readonly string[]): string | false =>
    names.length > 0 && `${text}: ${names.join(', ')}`;
  const names = (objects: readonly { readonly name: string }[]): string[] => objects.map(({ name }) => name);
  const used_groups = new Set(state.list('nodes').map(({ group }) => group));
  const empty_groups = saved.groups.filter(
    ({ uuid }) =>
      saved.nodes.some(({ group }) => group === uuid) && !used_groups.has(groupOf(context, uuid)?.uuid ?? ''),
  );
  const tagged = saved.nodes.flatMap(({ name, tags }) =>
    tags.length > 0 ? `${name} (${tags.join(' ')})` : [],
  );
  const images = new Set(names(state.list('images')));
  const missing = saved.instances.filter((instance) => !instanceOf(context, instance));
  const paused = saved.backup_schedules.filter(
    ({ name, paused }) => !paused && state.get('backup_schedules', name)?.paused,
  );
  return [
    listed('Give these node groups nodes (skein group assign-nodes)', names(empty_groups)),
    listed('Check the tags of the nodes. The lost ones had', tagged),
    listed(
      'Add these images again (skein image add)',
      saved.images.filter((name) => !images.has(name)),
    ),
    listed(
      'Add these device pools again (skein device pool add). The lost ones had',
      (saved.device_pools ?? []).filter(({ name }) => !state.get('device_pools', name)).map(poolText),
    ),
    listed('Grant these device pools again (skein project modify --device-pools)', lostGrants(context)),
    saved.acme && state.count('acme') === 0 && 'Turn ACME on again.',
    listed(
      'Restore these instances (skein backup restore)',
      missing.map(({ name, admin_state }) => (admin_state === 'up' ? name : `${name} (was stopped)`)),
    ),
    missing.length > 0 && 'Repeat this command before you start them, for their user data and port forwards.',
    is_read_only && `Take over each backup target: skein backup target take-over ${target}`,
    listed('Resume these schedules last (skein backup schedule resume)', names(paused)),
  ].filter((line) => line !== false);
}
