/** What the dialog of an action offers after a refusal, so that the user does not need the command line. */
import type { Signal } from '@preact/signals';
import { useRef } from 'preact/hooks';
import { may, mayInstance } from '../api/session.ts';
import { Button } from '../components/button.tsx';
import { JobProgress } from '../components/job-progress.tsx';
import { Failure } from '../components/runbook-link.tsx';
import { powerAction } from '../instances/actions.ts';
import type { Action } from './action.ts';
import { useForecasts } from './dry-runs.ts';
import { type Override, overridesOf, withOverride } from './overrides.ts';
import type { Refusal } from './refusal.ts';
import { createRun } from './run.ts';

/** Offers to shut down the guest that must be stopped first. The dialog stays open meanwhile. */
export function ShutDownFirst({ refusal }: { readonly refusal: Refusal | null }) {
  const run = useRef(createRun()).current;
  const name = refusal?.info.reason === 'instance-running' && refusal.info.fields.instance;
  if (!name || !mayInstance('power')) return null;
  const [job] = run.ids.value;
  return (
    <>
      {job !== undefined && <JobProgress id={job} />}
      {run.error.value && <Failure {...run.error.value} />}
      <div>
        <Button
          icon="power"
          disabled={run.busy.value}
          onClick={() => run.start(powerAction('shutdown', [name]))}
        >
          Shut down {name}
        </Button>
      </div>
    </>
  );
}

export const mayOverride = (action: Action, { info }: Refusal): readonly Override[] =>
  may('cluster', 'modify') ? overridesOf(action, info) : [];

interface OverridesProps {
  /** The action with the chosen overrides. */
  readonly action: Action;
  readonly chosen: Signal<readonly Override[]>;
  /** The refusal that the cluster predicts. */
  readonly foreseen: Refusal | null;
  /** The error of the last attempt. */
  readonly failure: Refusal | null;
}

/** Offers each option with which the cluster's answer would be different. */
export function Overrides({ action, chosen, foreseen, failure }: OverridesProps) {
  const isChosen = ({ label }: Override): boolean => chosen.value.some((each) => each.label === label);
  const candidates = foreseen ? mayOverride(action, foreseen).filter((each) => !isChosen(each)) : [];
  const forecasts = useForecasts(candidates.map((each) => withOverride(action, each)));
  const helpful = candidates.filter((_, at) => {
    const { is_accepted, refusal } = forecasts[at]!;
    return is_accepted || (refusal !== null && refusal.text !== foreseen?.text);
  });
  const late = failure ? mayOverride(action, failure).filter(({ is_for_failures }) => is_for_failures) : [];
  const shown = new Map([...chosen.value, ...helpful, ...late].map((each) => [each.label, each]));
  function choose(override: Override, is_on: boolean): void {
    const others = chosen.value.filter(({ words }) => words[0] !== override.words[0]);
    chosen.value = is_on ? [...others, override] : others;
  }
  return (
    <>
      {[...shown.values()].map((override) => (
        <label key={override.label} class="check">
          <input
            type="checkbox"
            checked={isChosen(override)}
            onChange={(event) => choose(override, event.currentTarget.checked)}
          />
          <span>
            {override.label}
            <span class="hint">{override.hint}</span>
          </span>
        </label>
      ))}
    </>
  );
}
