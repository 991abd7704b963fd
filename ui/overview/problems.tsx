import './overview.css';
import { useSignal } from '@preact/signals';
import type { GroupedProblem, Health } from '../../src/node/services/health/health-types.ts';
import { Badge } from '../components/badge.tsx';
import { Button, CopyButton } from '../components/button.tsx';
import { Icon } from '../components/icon.tsx';
import { Card } from '../components/page.tsx';
import { NamedRunbook } from '../components/runbook-link.tsx';
import { ago, duration, plural } from '../format.ts';
import { href } from '../shell/router.ts';

const tones = { ok: 'ok', warning: 'warn', critical: 'bad' } as const;
const first_shown = 6;

export function Verdict({
  health: { status, failures, failures_omitted, cluster },
}: {
  readonly health: Health;
}) {
  const count = failures.length + failures_omitted;
  return (
    <div class={`verdict ${tones[status]}`} role="status">
      <Icon name={status === 'ok' ? 'check' : 'warning'} />
      <div>
        <strong>
          {count === 0
            ? 'Everything is healthy'
            : `${plural(count, 'problem')} ${count === 1 ? 'needs' : 'need'} attention`}
        </strong>
        <div>Cluster {cluster}</div>
      </div>
    </div>
  );
}

function Effects({ problem: { effects = [], effects_omitted = 0 } }: { readonly problem: GroupedProblem }) {
  if (effects.length + effects_omitted === 0) return null;
  return (
    <details class="effects" open={effects.length <= first_shown}>
      <summary>{plural(effects.length + effects_omitted, 'consequence')}</summary>
      {effects.map(({ id, subject, text }) => (
        <div key={id}>
          {subject.type === 'cluster' ? text : <a href={href(`${subject.type}s`, subject.name)}>{text}</a>}
        </div>
      ))}
      {effects_omitted > 0 && <div class="muted">{effects_omitted} more are not shown.</div>}
    </details>
  );
}

function ProblemItem({ problem }: { readonly problem: GroupedProblem }) {
  const { severity, subject, text, next, command, since, runbook, checked_s } = problem;
  const [headline, ...details] = text.split(/(?<=\.) /);
  return (
    <li>
      <Badge tone={tones[severity]}>{severity === 'critical' ? 'Critical' : 'Warning'}</Badge>
      <div>
        <strong>{headline}</strong> {details.join(' ')}
        <div class="muted">{next}</div>
        {command && (
          <div>
            <code>{command}</code> <CopyButton text={command} />
          </div>
        )}
        <NamedRunbook runbook={runbook} />
        <Effects problem={problem} />
      </div>
      <div class="problem-side">
        {subject.type !== 'cluster' && <a href={href(`${subject.type}s`, subject.name)}>{subject.name}</a>}
        {since !== null && <span class="muted">{ago(since)}</span>}
        {checked_s !== undefined && <span class="muted">Checked {duration(checked_s)} ago</span>}
      </div>
    </li>
  );
}

export const ProblemList = ({ problems }: { readonly problems: readonly GroupedProblem[] }) => (
  <ul class="problems">
    {problems.map((problem) => (
      <ProblemItem key={problem.id} problem={problem} />
    ))}
  </ul>
);

export function Problems({ health: { failures, failures_omitted } }: { readonly health: Health }) {
  const all = useSignal(false);
  if (failures.length === 0) return null;
  const toggle = failures.length > first_shown && (
    <Button small onClick={() => (all.value = !all.value)}>
      {all.value ? 'Show fewer' : `Show ${failures_omitted > 0 ? 'the first' : 'all'} ${failures.length}`}
    </Button>
  );
  return (
    <Card title="Needs attention" actions={toggle} flush>
      <ProblemList problems={failures.slice(0, all.value ? undefined : first_shown)} />
    </Card>
  );
}
