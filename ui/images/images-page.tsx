import { useSignal } from '@preact/signals';
import { ActionDialog, confirmAction } from '../actions/action-dialog.tsx';
import { query } from '../api/client.ts';
import { useResource } from '../api/resource.ts';
import { manages, managesAny, may, mayCreateBeside, mayInstance } from '../api/session.ts';
import { Button, LinkButton } from '../components/button.tsx';
import { openDialog } from '../components/dialog.tsx';
import { TextField } from '../components/fields.tsx';
import { JobProgress } from '../components/job-progress.tsx';
import { Card, Page } from '../components/page.tsx';
import { Empty, Loaded } from '../components/states.tsx';
import { type Column, Table } from '../components/table.tsx';
import { ago, mib } from '../format.ts';
import { useJobRows } from '../jobs/job-table.tsx';
import { jobTitle } from '../jobs/job-text.ts';
import { useProjectChoice } from '../projects/fields.tsx';
import { href } from '../shell/router.ts';
import { addImage, removeImage } from './actions.ts';
import { UploadCards } from './upload-cards.tsx';
import { UploadDialog } from './upload-dialogs.tsx';

interface Image {
  readonly name: string;
  readonly format: string;
  readonly size: number;
  /** Where the image came from. It is null for a shared image if the user is only a project member. */
  readonly source: string | null;
  readonly project: string | null;
  readonly ctime: number;
}

function AddImageDialog() {
  const [name, url, checksum] = [useSignal(''), useSignal(''), useSignal('')];
  const { project, field } = useProjectChoice('admin');
  const is_url = /^https?:\/\/\S+$/.test(url.value.trim());
  return (
    <ActionDialog
      action={addImage(name.value.trim(), url.value.trim(), checksum.value.trim(), project)}
      incomplete={!name.value.trim() || !is_url}
    >
      <TextField label="Name" value={name} param="image_name" placeholder="debian13" required />
      <TextField
        label="URL"
        value={url}
        param="source"
        placeholder="https://images.example.org/debian-13.qcow2"
        hint="It must begin with http:// or https://."
        required
      />
      <TextField
        label="Checksum"
        value={checksum}
        param="checksum"
        placeholder="Optional"
        hint="The published checksum, or its line in a checksum file. Without it, the download is not verified."
      />
      {field}
    </ActionDialog>
  );
}

function RowActions({ name, project }: Image) {
  const preset = new URLSearchParams({ image: name, ...(project && { project }) });
  return (
    <span class="row row-actions">
      {(project ? mayCreateBeside({ name, project }) : mayInstance('create')) && (
        <LinkButton small href={`${href('create')}?${preset}`}>
          Create an instance
        </LinkButton>
      )}
      {manages(project) && (
        <Button small label={`Remove ${name}`} onClick={() => confirmAction(removeImage(name))}>
          Remove
        </Button>
      )}
    </span>
  );
}

const uploaded = /^\/.*\/images\/uploads\/[\w-]+\.data$/;

const columns: readonly Column<Image>[] = [
  { title: 'Name', cell: ({ name }) => <strong>{name}</strong>, sort: ({ name }) => name },
  { title: 'Format', cell: ({ format }) => format, wide: true },
  { title: 'Size', cell: ({ size }) => mib(size), sort: ({ size }) => size, numeric: true },
  {
    title: 'Source',
    cell: ({ source }) => (
      <span class="muted breakable">{uploaded.test(source ?? '') ? 'Uploaded' : source}</span>
    ),
    wide: true,
  },
  { title: 'Added', cell: ({ ctime }) => ago(ctime), sort: ({ ctime }) => ctime, wide: true },
  { title: '', cell: (image) => <RowActions {...image} /> },
];

const with_project = columns.toSpliced(1, 0, {
  title: 'Project',
  cell: ({ project }) => project || 'Shared',
  wide: true,
});

export function ImagesPage() {
  const images = useResource(
    'image rows',
    () => query<Image>('image', ['name', 'format', 'size', 'source', 'ctime', 'project']),
    { on: ['job'] },
  );
  const downloads = useJobRows().data?.filter(
    ({ end_ts, summary }) => end_ts === null && summary[0]?.startsWith('IMAGE_ADD'),
  );
  const add = managesAny() && (
    <>
      <Button icon="up" onClick={() => openDialog(<UploadDialog />)}>
        Upload a file
      </Button>
      {may('cluster', 'modify') && (
        <Button kind="primary" icon="plus" onClick={() => openDialog(<AddImageDialog />)}>
          Add an image
        </Button>
      )}
    </>
  );
  const empty = (
    <Empty title="There are no images">
      {may('cluster', 'modify')
        ? 'Upload a cloud image or an installer ISO, or add one by its URL, then create instances from it.'
        : 'An administrator can upload a cloud image or an installer ISO.'}
    </Empty>
  );
  return (
    <Page title="Images" actions={add}>
      {managesAny() && <UploadCards />}
      {/* Show only two, because each holds one of the browser's six connections open. */}
      {downloads?.slice(0, 2).map(({ id, summary }) => (
        <Card key={id} title={jobTitle(summary)}>
          <JobProgress id={id} />
        </Card>
      ))}
      <Card flush>
        <Loaded resource={images}>
          {(rows) => (
            <Table
              label="Images"
              rows={rows}
              columns={rows.some(({ project }) => project) ? with_project : columns}
              rowKey={({ name }) => name}
              initial_sort="Name"
              empty={empty}
            />
          )}
        </Loaded>
      </Card>
    </Page>
  );
}
