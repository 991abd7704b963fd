/**
 * The dialog of every action: it explains the action, shows its command and what the cluster would answer,
 * submits its jobs and follows them.
 */

import { useSignal } from '@preact/signals';
import type { ComponentChildren } from 'preact';
import { useEffect, useRef } from 'preact/hooks';
import { confirmsIgnoredPolicy } from '../../src/errors/released-messages.ts';
import { jobRefusal } from '../api/jobs.ts';
import { Button } from '../components/button.tsx';
import { Command } from '../components/command.tsx';
import { closeDialog, Dialog, openDialog } from '../components/dialog.tsx';
import { TextField } from '../components/fields.tsx';
import {
  createFormErrors,
  type FormErrors,
  FormErrorsContext,
  hasFieldFor,
  useForeseen,
} from '../components/form-errors.ts';
import { JobProgress } from '../components/job-progress.tsx';
import { Failure, RunbookLink } from '../components/runbook-link.tsx';
import { Notice } from '../components/states.tsx';
import { toastOutcome, Warnings } from '../components/warnings.tsx';
import { plural } from '../format.ts';
import { canIgnorePolicy, ignoringPolicy, isPolicyRefusal } from '../policy/ignore.ts';
import { IgnorePolicyField } from '../policy/ignore-field.tsx';
import type { Action } from './action.ts';
import { useForecast } from './dry-runs.ts';
import { type Override, withOverride } from './overrides.ts';
import type { Refusal } from './refusal.ts';
import { capitalized, refusalOf } from './refusal-text.ts';
import { mayOverride, Overrides, ShutDownFirst } from './remedies.tsx';
import { createRun, type Run } from './run.ts';

interface Props<Answer> {
  readonly action: Action;
  /** Disables the button while the form lacks a value. */
  readonly incomplete?: boolean;
  /** Called if all jobs succeed while the dialog is open. */
  readonly onSuccess?: (() => void) | undefined;
  /** Shows the answer to the last request, such as a new secret, until the user closes the dialog. */
  readonly result?: (answer: Answer) => ComponentChildren;
  /** For a form on the page behind the dialog. The dialog closes if one of its fields is refused. */
  readonly page_errors?: FormErrors;
  /** The fields of a form. */
  readonly children?: ComponentChildren;
}

export const confirmAction = (action: Action, onSuccess?: () => void): void =>
  openDialog(<ActionDialog action={action} onSuccess={onSuccess} />);

function Progress({ run, action }: { readonly run: Run; readonly action: Action }) {
  const ids = run.ids.value;
  if (ids.length === 1) return <JobProgress id={ids[0]!} />;
  const failed = run.failed.value;
  const current = action.is_sequence ? ids.slice(run.finished.value, run.finished.value + 1) : [];
  const detailed = run.finished.value === ids.length ? failed.slice(0, action.is_sequence ? 1 : 3) : current;
  return (
    <>
      <p role="status">
        {run.finished.value} of {plural(ids.length, 'job')} finished
        {failed.length > 0 && `, and ${failed.length} failed`}.
      </p>
      <progress aria-label="Finished jobs" value={run.finished.value} max={ids.length} />
      <Warnings warnings={run.warnings.value.filter(({ job }) => !detailed.includes(job))} />
      {detailed.map((id) => (
        <JobProgress key={id} id={id} />
      ))}
    </>
  );
}

function Losses({ loses }: { readonly loses: readonly string[] }) {
  return (
    <Notice tone="bad">
      <strong>This cannot be undone. You will lose:</strong>
      <ul>
        {loses.map((loss) => (
          <li key={loss}>{loss}</li>
        ))}
      </ul>
    </Notice>
  );
}

const max_notes = 8;

function Notes({ notes }: { readonly notes: readonly string[] }) {
  if (notes.length === 0) return null;
  return (
    <Notice tone="warn">
      {notes.slice(0, max_notes).map((note) => (
        <div key={note}>{capitalized(note)}</div>
      ))}
      {notes.length > max_notes && <div>There are {notes.length - max_notes} more.</div>}
    </Notice>
  );
}

export const Foreseen = ({ refusal: { text, info } }: { readonly refusal: Refusal }) => (
  <Notice tone="warn">
    <div class="lines">{capitalized(text)}</div>
    <RunbookLink {...info} />
  </Notice>
);

function showResult(title: string, content: ComponentChildren): void {
  const footer = (
    <Button kind="primary" onClick={closeDialog}>
      Done
    </Button>
  );
  openDialog(
    <Dialog title={title} footer={footer}>
      {content}
    </Dialog>,
  );
}

export function ActionDialog<Answer>({
  action: asked,
  incomplete = false,
  onSuccess,
  result,
  page_errors,
  children,
}: Props<Answer>) {
  const run = useRef(createRun()).current;
  const errors = useRef(createFormErrors(run.error)).current;
  const typed = useSignal('');
  const [breaks_policy, ignores_policy] = [useSignal(false), useSignal(false)];
  const overrides = useSignal<readonly Override[]>([]);
  const last_failure = useSignal<Refusal | null>(null);
  const action = overrides.value.reduce(withOverride, ignores_policy.value ? ignoringPolicy(asked) : asked);
  const is_editing = !incomplete && !run.busy.value && run.ids.value.length === 0;
  const { refusal: foreseen, plan, notes } = useForecast(is_editing ? action : null);
  const is_at_field = useForeseen(errors, foreseen);
  const would_break_policy = foreseen !== null && isPolicyRefusal(foreseen.info) && canIgnorePolicy(asked);
  const open = useRef(true);
  useEffect(
    () => () => {
      open.current = false;
    },
    [],
  );

  async function returnToField(): Promise<void> {
    const [job] = run.ids.value;
    const is_alone = action.jobs.length === 1 && !action.requests;
    const of_job = job !== undefined && is_alone && (await jobRefusal(job));
    const refusal = job === undefined ? run.error.value : of_job && refusalOf(of_job);
    last_failure.value = refusal || refusalOf({ message: '' });
    if (!refusal || !open.current) return;
    const is_policy = isPolicyRefusal(refusal.info) && canIgnorePolicy(asked);
    breaks_policy.value ||= is_policy;
    const form = is_policy ? errors : (page_errors ?? errors);
    if (!is_policy && !hasFieldFor(form, refusal)) return;
    run.reset();
    form.refusal.value = refusal;
    if (form === page_errors) closeDialog();
  }

  async function start(): Promise<void> {
    const outcome = await run.start(action);
    const failure = outcome === 'success' ? null : (run.error.value?.text ?? 'failed. See the jobs.');
    // The user has just read and accepted the violation, so it stays only in the job's log.
    const news = run.warnings.value.filter(
      ({ text }) => !(ignores_policy.value && confirmsIgnoredPolicy(text)),
    );
    if (failure === null || !open.current) toastOutcome(action.title, failure, news);
    if (outcome !== 'success') return returnToField();
    // A secret is sent only once, so it is shown even if the user has closed the dialog.
    if (result) showResult(action.title, result(run.answer.value as Answer));
    else if (open.current) closeDialog();
    if (open.current) onSuccess?.();
  }

  if (run.ids.value.length > 0) {
    const has_options =
      last_failure.value &&
      mayOverride(action, last_failure.value).some(({ is_for_failures }) => is_for_failures);
    const footer = (
      <>
        {!run.busy.value && <Button onClick={run.reset}>Back</Button>}
        <Button onClick={closeDialog}>{run.busy.value ? 'Continue in the background' : 'Close'}</Button>
      </>
    );
    return (
      <Dialog title={action.title} footer={footer}>
        <Progress run={run} action={action} />
        {!run.busy.value && has_options && <p>Choose Back for a way to overrule this.</p>}
        {run.error.value && <Failure {...run.error.value} />}
      </Dialog>
    );
  }
  const unconfirmed = action.confirm !== undefined && action.confirm !== typed.value.trim();
  // A form that is wrong in one field can still be submitted, which takes the user to that field.
  const is_correctable =
    is_at_field || would_break_policy || (foreseen && page_errors && hasFieldFor(page_errors, foreseen));
  const is_impossible = Boolean(action.obstacle) || (foreseen !== null && !is_correctable);
  const blocked = incomplete || run.busy.value || unconfirmed || is_impossible;
  const footer = (
    <>
      <Button onClick={closeDialog}>{run.busy.value ? 'Close' : 'Cancel'}</Button>
      <Button submit kind={action.loses ? 'danger' : 'primary'} disabled={blocked}>
        {run.busy.value ? 'Submitting…' : action.verb}
      </Button>
    </>
  );
  return (
    <Dialog title={action.title} footer={footer} onSubmit={() => blocked || void start()}>
      {action.text && <p>{action.text}</p>}
      <FormErrorsContext.Provider value={errors}>{children}</FormErrorsContext.Provider>
      {action.obstacle && <Notice tone="warn">{action.obstacle}</Notice>}
      {foreseen && !is_at_field && foreseen.text !== run.error.value?.text && <Foreseen refusal={foreseen} />}
      {plan.length > 0 && (
        <ul aria-label="Plan" class="plan muted">
          {plan.map((line) => (
            <li key={line}>It {line}.</li>
          ))}
        </ul>
      )}
      <Notes notes={notes} />
      <ShutDownFirst refusal={foreseen ?? run.error.value} />
      <Overrides action={action} chosen={overrides} foreseen={foreseen} failure={last_failure.value} />
      {action.loses && !is_impossible && <Losses loses={action.loses} />}
      {action.confirm && !is_impossible && (
        <TextField label={`Type ${action.confirm} to confirm`} value={typed} />
      )}
      {!incomplete && !is_impossible && <Command commands={action.commands} />}
      {run.error.value && errors.fields.value === 0 && <Failure {...run.error.value} />}
      {(breaks_policy.value || would_break_policy || ignores_policy.value) && (
        <IgnorePolicyField value={ignores_policy} />
      )}
    </Dialog>
  );
}
