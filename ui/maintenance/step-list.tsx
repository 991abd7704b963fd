import type { ComponentChildren } from 'preact';
import type { PlanStep, StepKind } from '../../src/node/services/api/plan-types.ts';
import { InstanceLink, NodeLink } from '../components/links.tsx';
import { sentence } from '../format.ts';
import './maintenance.css';

const verbs: Readonly<Record<StepKind, string>> = {
  migrate: 'Migrate',
  failover: 'Fail over',
  reassign: 'Move the stopped instance',
  copy: 'Copy',
  'replace-secondary': 'Move the replica of',
  stop: 'Shut down',
  start: 'Start',
  drain: 'Drain',
  undrain: 'Undrain',
  reboot: 'Reboot',
};

export interface StepItem {
  readonly step: PlanStep;
  readonly change?: string | null;
  readonly badge?: ComponentChildren;
}

function Step({ item: { step, change, badge } }: { readonly item: StepItem }) {
  const { kind, instance, node, to, note } = step;
  return (
    <li>
      <div>
        {verbs[kind]} {instance === null ? <NodeLink name={node} /> : <InstanceLink name={instance} />}
        {to !== null && node !== '' && ` from ${node}`}
        {to !== null && ` to ${to}`}
        {note && <span class="hint">{sentence(note)}</span>}
        {change && <span class="hint invalid">{change}</span>}
      </div>
      {badge}
    </li>
  );
}

/** The steps of a plan. Those of a rolling reboot are grouped by batch. */
export function StepList({ items }: { readonly items: readonly StepItem[] }) {
  const batches = [...Map.groupBy(items, ({ step }) => step.batch)];
  return (
    <>
      {batches.map(([batch, own]) => (
        <div key={batch}>
          {batches.length > 1 && (
            <h3 class="batch">
              Batch {batch} of {batches.length}
            </h3>
          )}
          <ol class="steps">
            {own.map((item, at) => (
              <Step key={at} item={item} />
            ))}
          </ol>
        </div>
      ))}
    </>
  );
}
