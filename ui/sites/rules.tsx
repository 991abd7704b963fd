/** The rules that choose which instances are replicated to a site. */
import { useSignal } from '@preact/signals';
import { ActionDialog, confirmAction } from '../actions/action-dialog.tsx';
import { name_taken } from '../actions/refusal.ts';
import { query } from '../api/client.ts';
import { useResource } from '../api/resource.ts';
import { may } from '../api/session.ts';
import { Badge, Tags } from '../components/badge.tsx';
import { Button } from '../components/button.tsx';
import { openDialog } from '../components/dialog.tsx';
import { SelectField, TextField } from '../components/fields.tsx';
import { Card } from '../components/page.tsx';
import { Empty, Loaded } from '../components/states.tsx';
import { type Column, Table } from '../components/table.tsx';
import { plural } from '../format.ts';
import { parseCount, parseWords } from '../instances/form-values.ts';
import { addRule, editRule, pauseRule, type RuleSettings, removeRule } from './rule-actions.ts';

interface Rule extends RuleSettings {
  readonly name: string;
  readonly paused: boolean;
  readonly instances: readonly string[];
}

const intervals_s = [10, 60, 300, 900, 1_800, 3_600, 14_400, 43_200, 86_400, 604_800];
const units = [
  ['day', 86_400],
  ['hour', 3_600],
  ['minute', 60],
  ['second', 1],
] as const;

function intervalText(every_s: number): string {
  const [unit, seconds] = units.find(([, each]) => every_s % each === 0)!;
  return plural(every_s / seconds, unit);
}

/** The dialog that edits a rule, or adds one if `rule` is undefined. */
function RuleDialog({ site, rule }: { readonly site: string; readonly rule?: Rule }) {
  const before = rule ?? { name: site, tags: [], every_s: 900, keep: 12 };
  const name = useSignal(before.name);
  const covers = useSignal(rule?.tags.length === 0 ? 'all' : 'tags');
  const tags = useSignal(before.tags.join(' '));
  const every = useSignal(String(before.every_s));
  const keep = useSignal(String(before.keep));
  const by_tags = covers.value === 'tags';
  const wanted = {
    tags: by_tags ? parseWords(tags.value) : [],
    every_s: Number(every.value),
    keep: parseCount(keep.value) ?? 0,
  };
  const bad_keep = wanted.keep < 1 || wanted.keep > 100;
  const action = rule ? editRule(rule.name, rule, wanted) : addRule(name.value.trim(), site, wanted);
  const offered = [...new Set([...intervals_s, before.every_s])].sort((a, b) => a - b);
  return (
    <ActionDialog
      action={action}
      incomplete={
        !name.value.trim() || bad_keep || (by_tags && wanted.tags.length === 0) || action.jobs.length === 0
      }
    >
      {!rule && <TextField label="Name" value={name} param={['rule_name', name_taken]} required />}
      <SelectField
        label="Covers"
        value={covers}
        options={[
          ['tags', 'The instances with one of these tags'],
          ['all', 'All instances'],
        ]}
      />
      {by_tags && <TextField label="Tags" value={tags} param="tags" hint="Separate tags with spaces." />}
      <div class="field-row">
        <SelectField
          label="Every"
          value={every}
          options={offered.map((each) => [String(each), intervalText(each)] as const)}
        />
        <TextField
          label="Recovery points to keep"
          type="number"
          value={keep}
          error={bad_keep && 'Enter a number from 1 to 100.'}
        />
      </div>
    </ActionDialog>
  );
}

function Buttons({ site, rule }: { readonly site: string; readonly rule: Rule }) {
  const pause = pauseRule(rule.name, !rule.paused);
  return (
    <div class="row-actions">
      <Button
        small
        label={`Edit the rule ${rule.name}`}
        onClick={() => openDialog(<RuleDialog site={site} rule={rule} />)}
      >
        Edit
      </Button>
      <Button small label={pause.title} onClick={() => confirmAction(pause)}>
        {pause.verb}
      </Button>
      <Button
        small
        label={`Remove the rule ${rule.name}`}
        onClick={() => confirmAction(removeRule(rule.name))}
      >
        Remove
      </Button>
    </div>
  );
}

export function Rules({ site }: { readonly site: string }) {
  const load = () =>
    query<Rule>(
      'replication',
      ['name', 'tags', 'every_s', 'keep', 'paused', 'instances'],
      ['==', 'site', site],
    );
  const editable = may('cluster', 'modify');
  const title = `Rules for replication to ${site}`;
  const columns: readonly Column<Rule>[] = [
    {
      title: 'Rule',
      cell: ({ name, paused }) => (
        <>
          <strong>{name}</strong> {paused && <Badge tone="warn">Paused</Badge>}
        </>
      ),
    },
    { title: 'Covers', cell: ({ tags }) => (tags.length > 0 ? <Tags tags={tags} /> : 'All instances') },
    { title: 'Instances', wide: true, cell: ({ instances }) => instances.length },
    { title: 'Every', cell: ({ every_s }) => intervalText(every_s) },
    { title: 'Keeps', wide: true, cell: ({ keep }) => plural(keep, 'point') },
    { title: '', cell: (rule) => editable && <Buttons site={site} rule={rule} /> },
  ];
  const add = editable && (
    <Button small icon="plus" onClick={() => openDialog(<RuleDialog site={site} />)}>
      Add a rule
    </Button>
  );
  return (
    <Card title={title} flush actions={add}>
      <Loaded resource={useResource(`rules ${site}`, load, { on: ['job'] })}>
        {(rows) => (
          <Table
            label={title}
            rows={rows}
            columns={columns}
            rowKey={({ name }) => name}
            empty={<Empty title="There are no rules" />}
          />
        )}
      </Loaded>
    </Card>
  );
}
