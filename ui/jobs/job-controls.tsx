/**
 * The buttons that cancel, pause and resume a job. These are requests rather than jobs, so they have a dialog
 * of their own.
 */
import { useSignal } from '@preact/signals';
import { user_source } from '../../src/config/jobs/reason-trail.ts';
import { path, send } from '../api/client.ts';
import { isFinished, type Job } from '../api/jobs.ts';
import { hasRole, may, session } from '../api/session.ts';
import { Button } from '../components/button.tsx';
import { Command } from '../components/command.tsx';
import { closeDialog, Dialog, openDialog } from '../components/dialog.tsx';
import { Notice } from '../components/states.tsx';
import { useProjects } from '../projects/data.ts';

interface Request {
  readonly title: string;
  readonly text: string;
  readonly command: readonly string[];
  readonly danger?: boolean;
  send(): Promise<unknown>;
}

function RequestDialog({ request }: { readonly request: Request }) {
  const busy = useSignal(false);
  const error = useSignal<string | null>(null);
  async function submit(): Promise<void> {
    busy.value = true;
    await request.send().then(closeDialog, (reason: Error) => (error.value = reason.message));
    busy.value = false;
  }
  const footer = (
    <>
      <Button onClick={closeDialog}>Back</Button>
      <Button submit kind={request.danger ? 'danger' : 'primary'} disabled={busy.value}>
        {request.title}
      </Button>
    </>
  );
  return (
    <Dialog title={request.title} footer={footer} onSubmit={submit}>
      <p>{request.text}</p>
      <Command commands={[request.command]} />
      {error.value && <Notice tone="bad">{error.value}</Notice>}
    </Dialog>
  );
}

const cancel_texts: Readonly<Record<string, string>> = {
  OP_MAINTENANCE_RUN: 'The guests of the current batch are put back, and no more nodes are rebooted.',
  OP_NODE_EVACUATE:
    'The job stops after the current move. Instances that have moved stay where they are, and a drained node stays drained.',
  OP_BALANCE_RUN: 'The job stops after the current move. Instances that have moved stay where they are.',
};

const cancelRequest = ({ id, ops }: Job): Request => ({
  title: `Cancel job ${id}`,
  text:
    cancel_texts[ops[0]!.input.OP_ID] ??
    'If the job is running, it is rolled back where that is still possible, and its work so far is lost.',
  command: ['job', 'cancel', `${id}`],
  danger: true,
  async send() {
    const [canceled, message] = await send<[boolean, string]>('DELETE', path`/2/jobs/${id}?kill=1`);
    if (!canceled) throw new Error(message);
  },
});

const pauseRequest = ({ id }: Job, pause: boolean): Request => ({
  title: `${pause ? 'Pause' : 'Resume'} job ${id}`,
  text: pause
    ? 'The job waits after its current step.'
    : 'The job continues. If a step has failed, it is tried again.',
  command: ['maintenance', pause ? 'pause' : 'resume', `${id}`],
  send: () => send(pause ? 'PUT' : 'DELETE', path`/skein/v1/jobs/${id}/pause`),
});

export function JobControls({ job }: { readonly job: Job }) {
  const project = useProjects().data?.find(({ uuid }) => uuid === job.project);
  if (isFinished(job.status)) return null;
  const ask = (request: Request) => openDialog(<RequestDialog request={request} />);
  const is_own = job.reason.some(
    ([source, text]) => source === user_source && text.startsWith(`${session.value?.name} `),
  );
  const can_cancel = is_own || may('job', 'cancel') || hasRole(project?.name, 'operator');
  const can_pause = job.ops[0]?.input.OP_ID === 'OP_MAINTENANCE_RUN' && may('cluster', 'modify');
  return (
    <>
      {can_pause && (
        <Button onClick={() => ask(pauseRequest(job, !job.hold))}>{job.hold ? 'Resume' : 'Pause'}</Button>
      )}
      {can_cancel && (
        <Button disabled={job.status === 'canceling'} onClick={() => ask(cancelRequest(job))}>
          Cancel the job
        </Button>
      )}
    </>
  );
}
