/**
 * Shows the actions of the audit trail as sentences. It does not use {@link Table}, because the rows differ
 * in height.
 */
import type { Action } from '../../src/text/audit/actions.ts';
import { changeText, sentenceOf } from '../../src/text/audit/sentences.ts';
import { DateTime } from '../components/date-time.tsx';

const max_open_changes = 4;

function Values({ action }: { readonly action: Action }) {
  const { parameters: _names, dry_run: _in_sentence, ...details } = action.details;
  const lines = action.changes?.map(changeText) ?? Object.entries(details).map((entry) => entry.join(': '));
  const list = lines.map((line) => (
    <div key={line} class="muted">
      {line}
    </div>
  ));
  if (lines.length <= max_open_changes) return <>{list}</>;
  return (
    <details>
      <summary class="muted">{lines.length} values</summary>
      {list}
    </details>
  );
}

function originOf({ address, node }: Action): string {
  return address === 'socket' ? `Shell on ${node}` : address && `${address} via ${node}`;
}

export function AuditActions({ actions }: { readonly actions: readonly Action[] }) {
  return (
    <table class="audit-actions" aria-label="Audit records">
      <thead>
        <tr>
          <th scope="col">Time</th>
          <th scope="col">Action</th>
          <th scope="col" class="wide">
            From
          </th>
          <th scope="col" class="wide numeric">
            Job
          </th>
        </tr>
      </thead>
      <tbody>
        {actions.map((action) => (
          <tr key={action.id}>
            <td>
              <DateTime time={action.time} />
            </td>
            <td class="breakable">
              {sentenceOf(action)}
              <Values action={action} />
            </td>
            <td class="wide nowrap">{originOf(action)}</td>
            <td class="wide numeric">{action.job}</td>
          </tr>
        ))}
      </tbody>
    </table>
  );
}
