import { useLayoutEffect, useMemo, useRef } from 'preact/hooks';
import { catalogName } from '../../src/config/images/named-images.ts';
import type { InstanceChoices } from '../../src/node/services/api/choice-types.ts';
import { ActionDialog, Foreseen } from '../actions/action-dialog.tsx';
import { useForecast } from '../actions/dry-runs.ts';
import { parseSize, sizeText } from '../actions/sizes.ts';
import { manages, may, mayInstance, operates } from '../api/session.ts';
import { Button } from '../components/button.tsx';
import { Command } from '../components/command.tsx';
import { openDialog } from '../components/dialog.tsx';
import { CheckField, TextField } from '../components/fields.tsx';
import { createFormErrors, FormErrorsContext, useForeseen } from '../components/form-errors.ts';
import { Card, Page } from '../components/page.tsx';
import { Loaded, Notice } from '../components/states.tsx';
import { mib } from '../format.ts';
import { useChoices } from '../instances/choices.ts';
import { DnsField, KeysField, SecretFields } from '../instances/settings/cloud-init-fields.tsx';
import { FilterFields } from '../instances/settings/filter-fields.tsx';
import { MachineFields } from '../instances/settings/machine-fields.tsx';
import { NameField } from '../instances/settings/name-field.tsx';
import { IgnorePolicyField } from '../policy/ignore-field.tsx';
import { type ProjectChoice, useProjectChoice } from '../projects/fields.tsx';
import { PresentUsage } from '../projects/usage.tsx';
import { href, navigate, search_params } from '../shell/router.ts';
import { downloadableImages, imageLabel, namedImageOf } from './cloud-images.ts';
import { createAction, type SourceKind } from './create-action.ts';
import {
  defaultMachine,
  type Form,
  maySetMachine,
  newForm,
  no_network,
  readForm,
  type SectionProps,
} from './create-form.ts';
import { ChoiceField, Resources } from './resources.tsx';
import './create.css';

const kinds: Readonly<Record<SourceKind, string>> = {
  image: 'Cloud image',
  iso: 'Installer ISO',
  os: 'OS definition',
};

function sourcesOf({ images, os }: InstanceChoices): Readonly<Record<SourceKind, readonly string[]>> {
  const names = (iso: boolean) =>
    images.filter(({ format }) => (format === 'iso') === iso).map(({ name }) => name);
  return { image: names(false), iso: names(true), os };
}

function initialForm(choices: InstanceChoices): Form {
  const sources = sourcesOf(choices);
  const wanted = search_params.value.get('image') ?? '';
  const all = Object.keys(kinds) as SourceKind[];
  const preset = all.find((kind) => sources[kind].includes(wanted));
  const kind = preset ?? all.find((each) => sources[each].length > 0) ?? 'image';
  return newForm(kind, preset ? wanted : (sources[kind][0] ?? ''), choices);
}

function Source({ form, choices, project }: SectionProps) {
  const present = sourcesOf(choices);
  const sources = { ...present, image: [...present.image, ...downloadableImages(choices)] };
  const kind = form.kind.value;
  const needed_mib = (kind === 'image' && namedImageOf(choices, form.source.value)?.memory_mib) || 0;
  useLayoutEffect(() => {
    if ((parseSize(form.memory.value) ?? needed_mib) < needed_mib) form.memory.value = mib(needed_mib);
  }, [needed_mib]);
  const image_mib =
    (kind === 'image' && choices.images.find(({ name }) => name === form.source.value)?.disk_size) || 0;
  useLayoutEffect(() => {
    if ((parseSize(form.disk.value) ?? image_mib) < image_mib) form.disk.value = sizeText(image_mib);
  }, [image_mib]);
  // Once an image has been downloaded, it is offered under its name in the catalog.
  useLayoutEffect(() => {
    const stored = catalogName(form.source.value);
    if (kind === 'image' && present.image.includes(stored)) form.source.value = stored;
  });
  // A role does not allow OS definitions, because their scripts run on the host.
  const offered = Object.entries(kinds).filter(([id]) => id !== 'os' || may('instance', 'create'));
  const choose = (chosen: SourceKind) => {
    form.kind.value = chosen;
    form.source.value = sources[chosen][0] ?? '';
  };
  return (
    <div class="source">
      <fieldset class="segments" aria-label="Install from">
        {offered.map(([id, label]) => (
          <button key={id} type="button" aria-pressed={id === kind} onClick={() => choose(id as SourceKind)}>
            {label}
          </button>
        ))}
      </fieldset>
      {sources[kind].length > 0 ? (
        <ChoiceField
          label={kinds[kind]}
          value={form.source}
          options={sources[kind].map((name) => [name, kind === 'image' ? imageLabel(choices, name) : name])}
        />
      ) : (
        <Notice>
          {kind === 'os' ? (
            'No OS definition is installed on all nodes.'
          ) : (
            <>
              The catalog has none yet.{' '}
              {manages(project) && <a href={href('images')}>Add one to the images.</a>}
            </>
          )}
        </Notice>
      )}
    </div>
  );
}

function Machine(props: SectionProps) {
  const { machine } = props.form;
  useLayoutEffect(() => {
    const { firmware, tpm } = defaultMachine(props);
    machine.firmware.value = firmware;
    machine.tpm.value = tpm;
  }, [machine.guest.value]);
  return (
    <>
      <h2>Machine</h2>
      <MachineFields form={machine} />
    </>
  );
}

/** The collapsed section with the advanced fields. It opens by itself if the cluster refuses one of them. */
function Advanced(props: SectionProps) {
  const { form, project } = props;
  return (
    <details class="advanced">
      <summary>Advanced</summary>
      <div class="stack">
        <div class="field-row">
          <TextField
            label="Description"
            value={form.description}
            param="skein_description"
            placeholder="Optional"
          />
          {mayInstance('tag') && (
            <TextField
              label="Tags"
              value={form.tags}
              param="tags"
              hint="Optional. Separate tags with spaces."
            />
          )}
        </div>
        {may('cluster', 'modify') && <IgnorePolicyField value={form.ignores_policy} />}
        {form.kind.value === 'image' && (
          <>
            <h2>cloud-init</h2>
            <SecretFields form={form.cloud_init} />
            <DnsField form={form.cloud_init} />
          </>
        )}
        {operates(project) && form.network.value !== no_network && (
          <>
            <h2>Firewall</h2>
            <FilterFields form={form.filter} project={project} />
          </>
        )}
        {maySetMachine(props) && <Machine {...props} />}
      </div>
    </details>
  );
}

function CreateForm({ choices, project, field }: ProjectChoice & { readonly choices: InstanceChoices }) {
  // Rebuild the form when the image from the URL appears. It may be missing from the cached choices, and
  // arrive with the next load.
  const has_wanted = choices.images.some(({ name }) => name === search_params.value.get('image'));
  const form = useMemo(() => initialForm(choices), [has_wanted]);
  const errors = useMemo(() => createFormErrors(), []);
  const props = { form, choices, project };
  const instance = readForm(props);
  const { refusal: foreseen } = useForecast(instance && createAction(instance));
  const is_at_field = useForeseen(errors, foreseen);
  function submit(event: Event): void {
    event.preventDefault();
    if (!instance) return;
    // An installer waits for the user at the console.
    const tab = instance.kind === 'iso' && mayInstance('console', instance) ? ['console'] : [];
    errors.refusal.value = null;
    openDialog(
      <ActionDialog
        action={createAction(instance)}
        page_errors={errors}
        onSuccess={() => navigate(href('instances', instance.name, ...tab))}
      />,
    );
  }
  return (
    <form class="create" onSubmit={submit}>
      <Card>
        <FormErrorsContext.Provider value={errors}>
          <div class="field-row">
            <NameField label="Name" value={form.name} />
            {field}
          </div>
          <Source {...props} />
          <Resources {...props} />
          {form.kind.value === 'image' && <KeysField form={form.cloud_init} />}
          <Advanced {...props} />
        </FormErrorsContext.Provider>
      </Card>
      <Card title="Summary">
        {instance ? (
          <Command commands={createAction(instance).commands} />
        ) : (
          <p class="muted">Enter a name, choose an operating system, and correct any marked fields.</p>
        )}
        {foreseen && !is_at_field && <Foreseen refusal={foreseen} />}
        {errors.refusal.value && errors.fields.value === 0 && (
          <Notice tone="bad">{errors.refusal.value.text}</Notice>
        )}
        {project && <PresentUsage name={project} />}
        <CheckField label="Start the instance" value={form.start} />
        <Button submit kind="primary" disabled={!instance}>
          Create instance
        </Button>
      </Card>
    </form>
  );
}

export function CreatePage() {
  const choice = useProjectChoice('operator', may('instance', 'create'));
  const resource = useChoices(choice.project, true);
  // The form keeps what was typed while the choices of another project load.
  const last = useRef(resource.data);
  last.current = resource.data ?? last.current;
  return (
    <Page title="Create instance" parent={{ label: 'Instances', href: href('instances') }}>
      <Loaded resource={{ ...resource, data: last.current }}>
        {(choices) => <CreateForm choices={choices} {...choice} />}
      </Loaded>
    </Page>
  );
}
