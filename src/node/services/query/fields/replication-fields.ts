/**
 * The query fields of the rules that say which instances are replicated to a paired cluster (site), and how
 * often.
 */
import type { StateView } from '../../../../config/api.ts';
import { ruleCovers } from '../../../../config/sites/coverage.ts';
import type { ReplicationRule } from '../../../../config/sites/site.ts';
import { type Field, field } from '../field.ts';
import { createResource, type Resource } from '../resource.ts';

export interface ReplicationRow extends ReplicationRule {
  readonly state: Pick<StateView, 'get' | 'list'>;
}

const units = [
  ['d', 86_400],
  ['h', 3_600],
  ['m', 60],
] as const;

function interval({ every_s }: ReplicationRow): string {
  const [unit, factor] = units.find(([, seconds]) => every_s % seconds === 0) ?? ['s', 1];
  return `${every_s / factor}${unit}`;
}

const selection = ({ tags }: ReplicationRow): string => tags.map((tag) => `tag=${tag}`).join(',') || 'all';

const instanceNames = (row: ReplicationRow): readonly string[] =>
  row.state
    .list('site_replicas')
    .filter(({ site, role }) => site === row.site && role === 'primary')
    .flatMap(({ instance }) => row.state.get('instances', instance) ?? [])
    .flatMap((instance) => (ruleCovers(row, instance) ? [instance.name] : []))
    .sort();

const replication_fields: readonly Field<ReplicationRow>[] = [
  field('name', 'Rule', 'text', 'Name', ({ name }) => name),
  field('site', 'Site', 'text', 'The site that it replicates to', ({ site }) => site),
  field('selection', 'Covers', 'text', 'How it chooses its instances', selection),
  field('tags', 'Tags', 'other', 'Tags that choose its instances', ({ tags }) => tags),
  field('every', 'Every', 'text', 'The interval of its transfers', interval),
  field('every_s', 'Seconds', 'number', 'That interval in seconds', ({ every_s }) => every_s),
  field('keep', 'Keeps', 'number', 'Number of recovery points', ({ keep }) => keep),
  field('paused', 'Paused', 'bool', 'Whether it is paused', ({ paused }) => paused),
  field('instances', 'Instances', 'other', 'Primary instances that it covers now', instanceNames),
];

export const replication_resource: Resource = createResource({
  what: 'replication',
  access: 'everything',
  fields: replication_fields,
  rows: ({ state }) => state.list('replication_rules').map((rule) => ({ ...rule, state })),
  names: ({ name }) => [name],
});
