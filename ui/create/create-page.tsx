import { useMemo } from 'preact/hooks';
import { hasDisks, templateOf } from '../../src/config/disk-templates.ts';
import { confirmAction } from '../actions/action-dialog.tsx';
import { type ApiError, get, query } from '../api/client.ts';
import { useResource } from '../api/resource.ts';
import { may } from '../api/session.ts';
import { Button } from '../components/button.tsx';
import { Command } from '../components/command.tsx';
import { CheckField, type Option, SelectField, TextArea, TextField } from '../components/fields.tsx';
import { Card, Page } from '../components/page.tsx';
import { Empty, Loaded, Notice } from '../components/states.tsx';
import { mib } from '../format.ts';
import { type ImageRow, useNetworkOptions, useNodeOptions } from '../instances/choices.ts';
import { sshKeysProblem } from '../instances/form-values.ts';
import { CountField, SizeField } from '../instances/number-fields.tsx';
import { href, navigate, search_params } from '../shell/router.ts';
import { createAction, type SourceKind } from './create-action.ts';
import { type Form, nameProblem, newForm, no_network, readForm } from './create-form.ts';
import './create.css';

interface Catalog {
  readonly sources: Readonly<Record<SourceKind, readonly string[]>>;
  readonly images: readonly ImageRow[];
  readonly templates: readonly string[];
  /** Whether the user can add a USB tablet. It is a parameter of KVM, so it needs `cluster:modify`. */
  readonly tablet: boolean;
}

interface SectionProps {
  readonly form: Form;
  readonly catalog: Catalog;
}

const kinds: Readonly<Record<SourceKind, string>> = {
  image: 'Cloud image',
  iso: 'Installer ISO',
  os: 'OS definition',
};
const localities = {
  none: 'no disks',
  local: 'on one node',
  replicated: 'replicated to a second node',
  shared: 'on shared storage',
};

/** A user with limited rights may be unable to read one of the lists. */
function emptyIfForbidden(error: ApiError): never[] {
  if (error.status === 403) return [];
  throw error;
}

async function loadCatalog(): Promise<Catalog> {
  const [images, os, [cluster]] = await Promise.all([
    query<ImageRow>('image', ['name', 'format', 'disk_size']).catch(emptyIfForbidden),
    get<string[]>('/2/os').catch(emptyIfForbidden),
    query<Record<string, string[]>>('cluster', ['enabled_disk_templates', 'enabled_hypervisors']).catch(
      emptyIfForbidden,
    ),
  ]);
  const names = (iso: boolean) =>
    images.filter(({ format }) => (format === 'iso') === iso).map(({ name }) => name);
  const templates = (cluster?.['enabled_disk_templates'] ?? []).filter(
    (name) => templateOf(name).adoption !== 'only',
  );
  const tablet = cluster?.['enabled_hypervisors']?.[0] === 'kvm' && may('cluster', 'modify');
  return { sources: { image: names(false), iso: names(true), os }, images, templates, tablet };
}

function initialForm({ sources, templates, tablet }: Catalog): Form {
  const wanted = search_params.value.get('image') ?? '';
  const all = Object.keys(kinds) as SourceKind[];
  const preset = all.find((kind) => sources[kind].includes(wanted));
  const kind = preset ?? all.find((each) => sources[each].length > 0) ?? 'image';
  return newForm(kind, preset ? wanted : (sources[kind][0] ?? ''), templates[0] ?? '', tablet);
}

function Source({ form, catalog: { sources } }: SectionProps) {
  const kind = form.kind.value;
  const choose = (chosen: SourceKind) => {
    form.kind.value = chosen;
    form.source.value = sources[chosen][0] ?? '';
  };
  return (
    <Card title="Operating system">
      <fieldset class="segments" aria-label="Install from">
        {Object.entries(kinds).map(([id, label]) => (
          <button key={id} type="button" aria-pressed={id === kind} onClick={() => choose(id as SourceKind)}>
            {label}
          </button>
        ))}
      </fieldset>
      {sources[kind].length > 0 ? (
        <SelectField label={kinds[kind]} value={form.source} options={sources[kind]} />
      ) : (
        <Notice>
          {kind === 'os' ? (
            'No OS definition is installed on all nodes.'
          ) : (
            <>
              The catalog has none yet. <a href={href('images')}>Add one to the images.</a>
            </>
          )}
        </Notice>
      )}
      {kind === 'image' && (
        <TextArea
          label="SSH public keys"
          value={form.ssh_keys}
          placeholder="ssh-ed25519 AAAA…"
          hint="Enter one key on each line. cloud-init installs them for the default user of the image."
          error={sshKeysProblem(form.ssh_keys.value)}
        />
      )}
    </Card>
  );
}

function Resources({ form, catalog: { images, templates } }: SectionProps) {
  const needed =
    form.kind.value === 'image' && images.find(({ name }) => name === form.source.value)?.disk_size;
  const storage = templates.map(
    (name): Option => [name, `${name} (${localities[templateOf(name).locality]})`],
  );
  return (
    <Card title="Resources">
      <div class="field-row">
        <CountField label="vCPUs" value={form.vcpus} />
        <SizeField label="Memory (GiB)" value={form.memory} />
        {(!form.template.value || hasDisks(form.template.value)) && (
          <SizeField
            label="Disk (GiB)"
            value={form.disk}
            hint={needed ? `The image needs ${mib(needed)}.` : undefined}
          />
        )}
      </div>
      <div class="field-row">
        {storage.length > 0 && <SelectField label="Storage" value={form.template} options={storage} />}
        <SelectField
          label="Network"
          value={form.network}
          options={[...useNetworkOptions(), [no_network, 'No network']]}
        />
      </div>
      <SelectField
        label="Node"
        value={form.node}
        options={[['', 'Chosen automatically'], ...useNodeOptions()]}
      />
    </Card>
  );
}

function CreateForm({ catalog }: { readonly catalog: Catalog }) {
  const form = useMemo(() => initialForm(catalog), []);
  const instance = readForm(form);
  function submit(event: Event): void {
    event.preventDefault();
    if (!instance) return;
    // An installer waits for the user at the console.
    const tab = instance.kind === 'iso' && may('instance', 'console', instance.name) ? ['console'] : [];
    confirmAction(createAction(instance), () => navigate(href('instances', instance.name, ...tab)));
  }
  return (
    <form class="create" onSubmit={submit}>
      <div class="page">
        <Card>
          <div class="field-row">
            <TextField
              label="Name"
              value={form.name}
              placeholder="web1"
              error={nameProblem(form.name.value)}
              required
            />
            {may('instance', 'tag') && (
              <TextField label="Tags" value={form.tags} hint="Optional. Separate tags with spaces." />
            )}
          </div>
        </Card>
        <Source form={form} catalog={catalog} />
        <Resources form={form} catalog={catalog} />
      </div>
      <Card title="Summary">
        {instance ? (
          <Command commands={createAction(instance).commands} />
        ) : (
          <p class="muted">Enter a name, an operating system and valid sizes.</p>
        )}
        <CheckField label="Start the instance" value={form.start} />
        <Button submit kind="primary" disabled={!instance}>
          Create instance
        </Button>
      </Card>
    </form>
  );
}

export function CreatePage() {
  const catalog = useResource('catalog', loadCatalog);
  return (
    <Page title="Create instance" parent={{ label: 'Instances', href: href('instances') }}>
      {may('instance', 'create') ? (
        <Loaded resource={catalog}>{(data) => <CreateForm catalog={data} />}</Loaded>
      ) : (
        <Empty title="You do not have the right to create instances">It needs instance:create.</Empty>
      )}
    </Page>
  );
}
