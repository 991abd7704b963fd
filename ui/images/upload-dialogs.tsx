import { useSignal } from '@preact/signals';
import { useId, useRef } from 'preact/hooks';
import { ActionDialog } from '../actions/action-dialog.tsx';
import { name_taken, type Refusal } from '../actions/refusal.ts';
import { refusalOf } from '../actions/refusal-text.ts';
import { Button } from '../components/button.tsx';
import { closeDialog, Dialog } from '../components/dialog.tsx';
import { TextField } from '../components/fields.tsx';
import { createFormErrors, FormErrorsContext } from '../components/form-errors.ts';
import { Failure } from '../components/runbook-link.tsx';
import { Notice } from '../components/states.tsx';
import { bytes } from '../format.ts';
import { useProjectChoice } from '../projects/fields.tsx';
import { beginUpload, fingerprintOf, transfer, type Upload, uploadUrl } from './upload.ts';

const checksum_hint = 'Optional. The image is refused unless the file has this checksum.';

const suggestedName = (file: File | undefined): string =>
  (file?.name ?? '')
    .replace(/(\.[a-z]\w{1,4}){1,2}$/i, '')
    .replace(/[^\w.+-]+/g, '-')
    .replace(/^-+|-+$/g, '');

function FileField({ onChoose }: { readonly onChoose: (file: File | undefined) => void }) {
  const id = useId();
  return (
    <div class="field">
      <label for={id}>File</label>
      <input id={id} type="file" onChange={(event) => onChoose(event.currentTarget.files?.[0])} />
    </div>
  );
}

const footer = (verb: string, disabled: boolean) => (
  <>
    <Button onClick={closeDialog}>Cancel</Button>
    <Button submit kind="primary" disabled={disabled}>
      {verb}
    </Button>
  </>
);

export function UploadDialog() {
  const file = useSignal<File | undefined>(undefined);
  const [name, checksum, busy] = [useSignal(''), useSignal(''), useSignal(false)];
  const error = useSignal<Refusal | null>(null);
  const errors = useRef(createFormErrors(error)).current;
  const { project, field } = useProjectChoice('admin');
  function choose(chosen: File | undefined): void {
    if (name.value === suggestedName(file.value)) name.value = suggestedName(chosen);
    file.value = chosen;
    error.value = chosen?.size === 0 ? refusalOf({ message: 'This file is empty.' }) : null;
  }
  async function begin(): Promise<void> {
    [busy.value, error.value] = [true, null];
    await beginUpload(file.value!, name.value.trim(), checksum.value.trim() || null, project).then(
      closeDialog,
      (reason: Error) => (error.value = refusalOf(reason)),
    );
    busy.value = false;
  }
  return (
    <Dialog
      title="Upload an image or ISO"
      footer={footer('Upload', !file.value?.size || busy.value)}
      onSubmit={begin}
    >
      <p>Keep this tab open until the file is sent. It is then checked and copied to a second node.</p>
      <FormErrorsContext.Provider value={errors}>
        <FileField onChoose={choose} />
        <TextField label="Name" value={name} param={['image_name', name_taken]} required />
        <TextField label="Checksum" value={checksum} param="checksum" hint={checksum_hint} />
        {field}
      </FormErrorsContext.Provider>
      {error.value && errors.fields.value === 0 && <Failure {...error.value} />}
    </Dialog>
  );
}

/** Asks for the file again to resume its upload, because a browser cannot reopen it after a reload. */
export function ResumeDialog({ upload }: { readonly upload: Upload }) {
  const file = useSignal<File | undefined>(undefined);
  const is_same = file.value !== undefined && fingerprintOf(file.value) === upload.fingerprint;
  function resume(): void {
    void transfer(upload, file.value!);
    closeDialog();
  }
  return (
    <Dialog
      title={`Resume the upload of ${upload.name}`}
      footer={footer('Resume', !is_same)}
      onSubmit={resume}
    >
      <p>
        Choose the same file again. Only the remaining {bytes(upload.size_bytes - upload.offset)} are sent.
      </p>
      <FileField onChoose={(chosen) => (file.value = chosen)} />
      {file.value && !is_same && (
        <Notice tone="bad">This is another file, or it has changed since the upload began.</Notice>
      )}
    </Dialog>
  );
}

/**
 * Submits a complete upload to the catalog again, so that a mistyped checksum or a failed node does not cost
 * the whole upload.
 */
export function FinishDialog({ upload }: { readonly upload: Upload }) {
  const checksum = useSignal(upload.checksum ?? '');
  const request = {
    method: 'POST',
    url: `${uploadUrl(upload)}/finish`,
    body: { checksum: checksum.value.trim() || null },
    starts_job: true,
  } as const;
  return (
    <ActionDialog
      action={{
        title: `Submit ${upload.name} to the catalog`,
        verb: 'Add',
        commands: [],
        jobs: [],
        requests: [request],
      }}
    >
      <TextField label="Checksum" value={checksum} param="checksum" hint={checksum_hint} />
    </ActionDialog>
  );
}
