/**
 * Restores cluster tags, node groups, alert targets, job filters and private OS parameters from a
 * configuration backup.
 */

import type { Command } from '../../../../../config/commands.ts';
import { cluster_key } from '../../../../../config/keys.ts';
import { sameData } from '../../../../../config/store/canonical.ts';
import { type Context, existing, groupOf, type Item, instanceOf, withoutStamps } from './item.ts';

/** Restores the cluster tags. This includes the placement rules, which are stored as tags. */
export function* clusterTags({ saved, state, time }: Context): Iterable<Item> {
  for (const tag of saved.cluster.tags) {
    const commands: Command[] = [{ type: 'tags', time, kind: 'cluster', uuid: '', add: [tag], remove: [] }];
    yield ['cluster tag', tag, state.get('cluster', cluster_key)!.tags.includes(tag) ? {} : { commands }];
  }
}

const group_settings = ['alloc_policy', 'ndparams', 'diskparams', 'ipolicy', 'tags'] as const;

export function* nodeGroups(context: Context): Iterable<Item> {
  for (const old of context.saved.groups) {
    const { networks: _connected_later, ...group } = withoutStamps(old);
    const found = groupOf(context, old.uuid);
    const different = group_settings.filter((key) => !sameData(found?.[key] ?? {}, old[key] ?? {}));
    const values = different.map((key) => `${key}=${JSON.stringify(old[key] ?? {})}`).join(', ');
    const commands: Command[] = [{ type: 'group-add', time: context.time, group }];
    yield [
      'node group',
      old.name,
      found ? { note: values && `it exists; the saved one had ${values}` } : { commands },
    ];
  }
}

export function* alertTargets({ saved, state, time }: Context): Iterable<Item> {
  for (const { delivered: _delivered, sent_at: _sent, ...target } of saved.alert_targets) {
    const found = state.get('alert_targets', target.name);
    const commands: Command[] = [{ type: 'alert-target-add', time, target }];
    yield ['alert target', target.name, existing(found, target.uuid) ?? { commands }];
  }
}

export function* filters({ saved, state, time }: Context): Iterable<Item> {
  // Among filters with the same priority, the older filter applies first. Restored filters all have the same
  // age, so their order may change.
  for (const { watermark: _watermark, ...filter } of saved.filters) {
    const { uuid, priority, predicates } = filter;
    const is_tied = saved.filters.some((other) => other.uuid !== uuid && other.priority === priority);
    const note = is_tied ? 'check its order among the filters with the same priority' : '';
    if (state.get('filters', uuid)) yield ['job filter', uuid, {}];
    else if (predicates.some(([subject]) => subject === 'jobid'))
      yield ['job filter', uuid, { note: 'it refers to the job IDs of the lost cluster' }];
    else yield ['job filter', uuid, { commands: [{ type: 'filter-set', time, filter }], note }];
  }
}

/**
 * Restores the private (secret) OS parameters of the cluster and of the restored instances. An instance's own
 * backup cannot restore them, because it has them only encrypted with the lost cluster's key.
 */
export function* privateParameters(context: Context): Iterable<Item> {
  const { saved, state, time } = context;
  const kind = 'private OS parameters of';
  for (const [os, params] of Object.entries(saved.cluster.osparams_private_cluster ?? {})) {
    const present = state.get('cluster', cluster_key)!.osparams_private_cluster;
    const changes = { osparams_private_cluster: { ...present, [os]: params } };
    yield [kind, os, present?.[os] ? {} : { commands: [{ type: 'cluster-set', time, changes }] }];
  }
  for (const old of saved.instances) {
    const { name, osparams_private } = old;
    const found = Object.keys(osparams_private).length > 0 && instanceOf(context, old);
    if (!found) continue;
    const commands: Command[] = [
      { type: 'instance-set', time, uuid: found.uuid, if_epoch: null, changes: { osparams_private } },
    ];
    yield [kind, name, Object.keys(found.osparams_private ?? {}).length > 0 ? {} : { commands }];
  }
}
