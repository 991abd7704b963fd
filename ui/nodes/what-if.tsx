/** What would happen to the guests of a node if it failed now. */
import type { WhatIf } from '../../src/node/services/api/plan-types.ts';
import { get, path } from '../api/client.ts';
import { useResource } from '../api/resource.ts';
import { Badge, type Tone } from '../components/badge.tsx';
import { Command } from '../components/command.tsx';
import { InstanceLink } from '../components/links.tsx';
import { Card, Facts } from '../components/page.tsx';
import { Empty, Loaded, Notice } from '../components/states.tsx';
import { type Column, Table } from '../components/table.tsx';
import { duration, plural, sentence } from '../format.ts';

interface Outcome {
  readonly name: string;
  readonly label: string;
  readonly tone: Tone;
  readonly note: string | null;
}

/** The targets that have not reported whether they can start the guests. */
const uncheckedNodes = ({ checks = [] }: WhatIf): readonly string[] =>
  checks.flatMap(({ node, age_s }) => (age_s === null ? node : []));

function outcomes(answer: WhatIf): Outcome[] {
  const { restarted, stay_down, stopped, lose_replica, stalled = [], quorum } = answer;
  const unchecked = uncheckedNodes(answer);
  const replica_note = quorum.survives ? 'it cannot fail over until it has a secondary replica again' : null;
  return [
    ...stay_down.map(
      ({ name, reason }): Outcome => ({ name, label: 'Stays down', tone: 'bad', note: reason }),
    ),
    ...restarted.map(
      ({ name, to, warning }): Outcome => ({
        name,
        label: `Restarts on ${to}`,
        tone: warning || unchecked.includes(to) ? 'warn' : 'ok',
        note: warning,
      }),
    ),
    ...stalled.map(({ name, reason }): Outcome => ({ name, label: 'Stalls', tone: 'bad', note: reason })),
    ...lose_replica
      .filter((name) => !stalled.some((one) => one.name === name))
      .map((name): Outcome => ({ name, label: 'Loses its replica', tone: 'warn', note: replica_note })),
    ...stopped.map((name): Outcome => ({ name, label: 'Stays stopped', tone: 'neutral', note: null })),
  ];
}

const columns: readonly Column<Outcome>[] = [
  { title: 'Instance', cell: ({ name }) => <InstanceLink name={name} />, width: '30%' },
  {
    title: 'Outcome',
    cell: ({ label, tone, note }) => (
      <span class="row">
        <Badge tone={tone}>{label}</Badge>
        {note && <span class="muted">{sentence(note)}</span>}
      </span>
    ),
  },
];

function Summary({ answer }: { readonly answer: WhatIf }) {
  const { quorum, restarted, stay_down } = answer;
  const unchecked = uncheckedNodes(answer);
  const voters = `${quorum.voters_left} of ${plural(quorum.voters, 'voter')}`;
  if (!quorum.survives)
    return (
      <Notice tone="bad">
        <strong>The cluster would lose its quorum.</strong> With {voters} left, nothing would fail over, and
        HA-managed guests would pause on all nodes.
        {answer.quorum_reason && ` The cause is that ${answer.quorum_reason}.`}
      </Notice>
    );
  return (
    <Notice
      tone={
        stay_down.length > 0 || unchecked.length > 0 || restarted.some(({ warning }) => warning)
          ? 'warn'
          : 'ok'
      }
    >
      <strong>
        {plural(restarted.length, 'guest')} would restart on other nodes, and {stay_down.length || 'none'}{' '}
        would stay down.
      </strong>{' '}
      The cluster would keep its quorum, with {voters}.
      {unchecked.length > 0 && ` It is not known whether ${unchecked.join(', ')} can start these guests.`}
    </Notice>
  );
}

function StartChecks({ answer: { checks = [] } }: { readonly answer: WhatIf }) {
  if (checks.length === 0) return null;
  const ageOf = (age_s: number | null) =>
    age_s === null ? <Badge tone="warn">Not checked</Badge> : `Checked ${duration(Math.max(1, age_s))} ago`;
  return (
    <Card title="Start checks on the targets">
      <Facts items={checks.map(({ node, age_s }) => [node, ageOf(age_s)])} />
    </Card>
  );
}

export function NodeWhatIf({ name }: { readonly name: string }) {
  const url = path`/skein/v1/nodes/${name}/what-if`;
  const resource = useResource(url, () => get<WhatIf>(url), { on: ['node', 'instance'], every_ms: 30_000 });
  return (
    <Loaded resource={resource}>
      {(answer) => (
        <>
          <Summary answer={answer} />
          <Card title={`If ${name} failed now`} flush>
            <Table
              label="Predicted outcome"
              rows={outcomes(answer)}
              columns={columns}
              rowKey={(row) => row.name}
              empty={<Empty title="No instance depends on this node" />}
            />
          </Card>
          <StartChecks answer={answer} />
          <p class="muted">
            This prediction changes nothing. It uses the current load, so a later failover may choose other
            nodes.
          </p>
          <Command commands={[['ha', 'what-if', name]]} />
        </>
      )}
    </Loaded>
  );
}
