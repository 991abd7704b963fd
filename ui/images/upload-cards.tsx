import { confirmAction } from '../actions/action-dialog.tsx';
import { get } from '../api/client.ts';
import { useResource } from '../api/resource.ts';
import { Button } from '../components/button.tsx';
import { openDialog } from '../components/dialog.tsx';
import { JobProgress } from '../components/job-progress.tsx';
import { Card } from '../components/page.tsx';
import { Notice } from '../components/states.tsx';
import { toast } from '../components/toast.tsx';
import { bytes, dateTime } from '../format.ts';
import {
  beginUpload,
  forgetTransfer,
  isActive,
  type Transfer,
  transfer,
  transfers,
  type Upload,
  uploads_url,
  uploadUrl,
} from './upload.ts';
import { FinishDialog, ResumeDialog } from './upload-dialogs.tsx';

interface Props {
  readonly upload: Upload;
  /** The transfer, if this browser tab is sending the file. */
  readonly own?: Transfer;
}

function discard({ upload, own }: Props): void {
  const requests = own?.state === 'lost' ? [] : [{ method: 'DELETE', url: uploadUrl(upload) } as const];
  const text = 'The data that was sent is deleted.';
  confirmAction(
    {
      title: `Discard the upload of ${upload.name}`,
      verb: 'Discard',
      text,
      commands: [],
      jobs: [],
      requests,
    },
    () => forgetTransfer(upload),
  );
}

function restart({ upload, file }: Transfer): Promise<void> {
  return beginUpload(file, upload.name, upload.checksum, upload.project).then(
    () => forgetTransfer(upload),
    (error: Error) => toast(error.message, 'bad'),
  );
}

function NextStep({ upload, own }: Props) {
  if (own && isActive(own)) return null;
  if (own?.state === 'lost')
    return (
      <Button small onClick={() => restart(own)}>
        Start again
      </Button>
    );
  if (own)
    return (
      <Button small onClick={() => transfer(upload, own.file)}>
        Resume
      </Button>
    );
  if (upload.status === 'incomplete')
    return (
      <Button small onClick={() => openDialog(<ResumeDialog upload={upload} />)}>
        Resume
      </Button>
    );
  return (
    <Button small onClick={() => openDialog(<FinishDialog upload={upload} />)}>
      {upload.job === null ? 'Add' : 'Try again'}
    </Button>
  );
}

function UploadCard(props: Props) {
  const { upload, own } = props;
  const { name, offset, size_bytes, expires, job } = upload;
  const actions = (
    <>
      <NextStep {...props} />
      <Button small onClick={() => discard(props)}>
        Discard
      </Button>
    </>
  );
  return (
    <Card title={`Upload of ${name}`} actions={actions}>
      <div class="stack">
        <progress aria-label={`Upload of ${name}`} value={offset} max={size_bytes} />
        <div class="muted">
          {bytes(offset)} of {bytes(size_bytes)} sent.
          {!own && ` The data is kept until ${dateTime(expires)}.`}
        </div>
        {own?.state === 'retrying' && (
          <Notice tone="warn">
            The upload was interrupted. Trying again…<div>{own.error}</div>
          </Notice>
        )}
        {own && !isActive(own) && <Notice tone="bad">The upload has stopped: {own.error}</Notice>}
        {job !== null && <JobProgress key={job} id={job} />}
      </div>
    </Card>
  );
}

/**
 * Shows the uploads of this tab, and the unfinished ones on the node. An upload that is being added to the
 * catalog appears as its job instead.
 */
export function UploadCards() {
  const stored =
    useResource(uploads_url, () => get<Upload[]>(uploads_url), { on: ['job'], every_ms: 5_000 }).data ?? [];
  const waiting = stored.filter(
    ({ id, status }) => !transfers.value.has(id) && status !== 'adding' && status !== 'added',
  );
  return (
    <>
      {[...transfers.value].map(([id, own]) => (
        <UploadCard key={id} upload={own.upload} own={own} />
      ))}
      {waiting.map((upload) => (
        <UploadCard key={upload.id} upload={upload} />
      ))}
    </>
  );
}
