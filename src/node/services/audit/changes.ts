/**
 * Finds the old and new values of the settings that an action changes, for the audit trail, by reading the
 * action's object before and after it. This file does no I/O.
 */
import type { StateView } from '../../../config/api.ts';
import { cluster_key } from '../../../config/keys.ts';
import { findNamed, findNamedInstance } from '../../../ops/engine/full-names.ts';
import type { ValueChange } from '../../../text/audit/actions.ts';
import { isSecretName, redacted, redactSecrets } from '../../../text/redact.ts';
import { fieldOf, valuesOf } from './describe.ts';
import { hidden_setting, type Settings, settings_of } from './settings.ts';

type Table = keyof typeof settings_of;

/**
 * The actions whose old and new values are recorded. Actions that change no settings are not listed, because
 * another job may change the object while they run.
 */
const subjects: readonly (readonly [actions: RegExp, table: Table, param: string])[] = [
  [/^CLUSTER_(SET_PARAMS|RENAME|UPGRADE)$/, 'cluster', ''],
  [
    /^INSTANCE_(CREATE|REMOVE|SET_PARAMS|RENAME|GROW_DISK|REINSTALL|EJECT|MIGRATE|FAILOVER|MOVE|RECREATE_DISKS)$/,
    'instances',
    'instance_name',
  ],
  [/^POOL_(ADD|REMOVE|SET_PARAMS)$/, 'cluster', ''],
  [/^DEVICE_POOL_/, 'device_pools', 'pool_name'],
  [/^NODE_SET_PARAMS$/, 'nodes', 'node_name'],
  [/^GROUP_(ADD|REMOVE|SET_PARAMS|RENAME)$/, 'groups', 'group_name'],
  [/^NETWORK_(ADD|REMOVE|SET_PARAMS|RENAME)$/, 'networks', 'network_name'],
  [/^FIREWALL_/, 'security_groups', 'firewall_name'],
  [/^PROJECT_/, 'projects', 'project_name'],
  [/^BACKUP_TARGET_/, 'backup_targets', 'target'],
  [/^BACKUP_SCHEDULE_(?!RUN)/, 'backup_schedules', 'schedule_name'],
  [/^REPLICATION_(?!RUN)/, 'replication_rules', 'rule_name'],
  [/^site\./, 'sites', 'name'],
  [/^user\./, 'users', 'name'],
  [/^api-token\./, 'api_tokens', 'name'],
  [/^realm\.(?!test)/, 'realms', 'name'],
  [/^alert\.target-/, 'alert_targets', 'name'],
];
const tagged: ReadonlyMap<unknown, Table> = new Map(
  Object.entries({
    cluster: 'cluster',
    instance: 'instances',
    node: 'nodes',
    nodegroup: 'groups',
    network: 'networks',
  } as const),
);
const long_list_chars = 120;

export function subjectOf(
  action: string,
  params: unknown,
): readonly [table: Table, param: string] | undefined {
  const of_tags = /^TAGS_(SET|DEL)$/.test(action) ? tagged.get(fieldOf(params, 'kind')) : undefined;
  const row = subjects.find(([actions]) => actions.test(action));
  return row ? [row[1], row[2]] : of_tags && [of_tags, 'name'];
}

function keyOf(state: StateView, table: Table, word: string): string | undefined {
  if (table === 'cluster') return cluster_key;
  if (table === 'instances') return findNamedInstance(state, word)?.uuid;
  if (table !== 'nodes' && table !== 'groups' && table !== 'networks') return word;
  return findNamed<{ name: string; uuid: string }>(state.list(table), word)?.uuid;
}

function poolSettings(state: StateView): Settings {
  const nameOf = (uuid: string): string => state.get('nodes', uuid)?.name ?? uuid;
  const pools = state.get('cluster', cluster_key)?.storage_pools ?? [];
  return Object.fromEntries(
    pools.map(({ name, kind, nodes }) => [name, { kind, nodes: nodes?.map(nameOf) ?? 'all' }]),
  );
}

function read(state: StateView, action: string, table: Table, key: string = ''): Settings | undefined {
  const object = state.get(table, key);
  if (object === undefined) return undefined;
  if (action.startsWith('TAGS_')) return { tags: fieldOf(object, 'tags') };
  if (action.startsWith('POOL_')) return poolSettings(state);
  if (action !== 'PROJECT_GRANT') return settings_of[table](object as never, state);
  return Object.fromEntries(state.get('projects', key)!.grants.map(({ member, role }) => [member, role]));
}

const isRecord = (value: unknown): value is Settings =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

const itemsOf = (value: unknown): readonly string[] =>
  [value ?? []]
    .flat()
    .flatMap((item) => (typeof item === 'object' ? JSON.stringify(item) : String(item) || []));

/**
 * Formats a value for the record. A long list is reduced to the items that are not in `others`, because the
 * size of a record is limited.
 */
function valueText(name: string, items: readonly string[], others: readonly string[]): string | null {
  if (items.length === 0) return null;
  if (hidden_setting.test(name) || isSecretName(name)) return redacted;
  const is_long = [items, others].some((list) => list.join().length > long_list_chars);
  const shown = is_long ? [...new Set(items).difference(new Set(others))] : items;
  const rest = shown.length < items.length ? [`${items.length - shown.length} unchanged`] : [];
  return [...redactSecrets(shown), ...rest].join(', ');
}

export function differences(before: unknown, after: unknown, name: string = ''): readonly ValueChange[] {
  if (before === after) return [];
  if (isRecord(before) || isRecord(after)) {
    const [old, now] = [before, after].map((value) => new Map(isRecord(value) ? Object.entries(value) : []));
    return [...new Set([...old!.keys(), ...now!.keys()])].flatMap((key) =>
      differences(old!.get(key), now!.get(key), name ? `${name}.${key}` : key),
    );
  }
  const [old, now] = [itemsOf(before), itemsOf(after)];
  if (old.join('\n') === now.join('\n')) return [];
  return [{ name, old: valueText(name, old, now), new: valueText(name, now, old) }];
}

/** Call this just before the action. Call the returned function just after it, to get the changes. */
export function watchChanges(
  state: StateView,
  action: string,
  params: unknown,
): () => readonly ValueChange[] {
  const subject = subjectOf(action, params);
  if (subject === undefined) return () => [];
  const [table, param] = subject;
  const find = (): string | undefined => keyOf(state, table, valuesOf([params], param)[0] ?? '');
  const key = find();
  const before = read(state, action, table, key);
  return () => {
    const after = read(state, action, table, key ?? find());
    // Leave out the name of an added or removed object, because the record's summary already has it.
    return differences(before, after)
      .filter(({ name }) => name !== 'name' || (before && after))
      .map((change) => (action === 'PROJECT_GRANT' ? { ...change, name: 'role' } : change));
  };
}
