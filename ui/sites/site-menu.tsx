/** Changes the settings of a site, and pauses, renews or ends its pairing. */
import { useSignal } from '@preact/signals';
import { hasDisks } from '../../src/config/disk-templates.ts';
import type { SiteStatus } from '../../src/node/local/sites/status/status-types.ts';
import { ActionDialog, confirmAction } from '../actions/action-dialog.tsx';
import { call, type Result } from '../api/calls.ts';
import { ownsCluster } from '../api/owner.ts';
import { useTargets } from '../backups/data.ts';
import { openDialog } from '../components/dialog.tsx';
import { SelectField, TextArea, TextField } from '../components/fields.tsx';
import { Menu } from '../components/menu.tsx';
import { toast } from '../components/toast.tsx';
import { useChoices } from '../instances/choices.ts';
import { parseWords } from '../instances/form-values.ts';
import { editSite, pauseSite, removeSite } from './pair-actions.ts';
import { AddSiteDialog, JoinSiteDialog } from './pair-dialogs.tsx';

function EditDialog({ site }: { readonly site: Result<'site.set'> }) {
  const addresses = useSignal(site.addresses.join(' '));
  const target = useSignal(site.target);
  const template = useSignal(site.disk_template ?? '');
  const networks = useSignal(
    Object.entries(site.networks)
      .map((pair) => pair.join('='))
      .join('\n'),
  );
  const bandwidth = useSignal(String(site.bandwidth_mbit || ''));
  const targets = useTargets().data?.map(({ name }) => name) ?? [site.target];
  const templates =
    useChoices(null)
      .data?.disk_templates.map(({ name }) => name)
      .filter(hasDisks) ?? [];
  const pairs = parseWords(networks.value).map((pair) => pair.split('='));
  const bad_networks = pairs.some((pair) => pair.length !== 2 || pair.includes(''));
  const bad_bandwidth = !/^\d{0,7}$/.test(bandwidth.value.trim());
  const action = editSite(
    site.name,
    { ...site, addresses: [...site.addresses] },
    {
      addresses: [...parseWords(addresses.value)],
      target: target.value,
      disk_template: template.value || null,
      networks: Object.fromEntries(pairs),
      bandwidth_mbit: Number(bandwidth.value),
    },
  );
  return (
    <ActionDialog action={action} incomplete={!action.call || bad_networks || bad_bandwidth}>
      <TextField
        label="Its addresses"
        value={addresses}
        param="addresses"
        hint="Write each as HOST:PORT, and separate them with spaces."
      />
      <TextField
        label="Bandwidth in Mbit/s"
        type="number"
        value={bandwidth}
        placeholder="No limit"
        error={bad_bandwidth && 'Enter a whole number.'}
      />
      <div class="field-row">
        <SelectField label="Target for its recovery points" value={target} options={targets} />
        <SelectField
          label="Storage of new standbys"
          value={template}
          options={[['', 'As the original'], ...new Set(templates.concat(site.disk_template ?? []))]}
        />
      </div>
      <TextArea
        label="Networks of standbys"
        value={networks}
        placeholder="office=office-dr"
        hint="Each line maps a network of that site to one here."
        error={bad_networks && 'Write each line as THEIRS=OURS.'}
      />
    </ActionDialog>
  );
}

function edit(name: string): void {
  call('site.list', {}).then(
    (sites) => {
      const site = sites.find((each) => each.name === name);
      if (site) openDialog(<EditDialog site={site} />);
    },
    (error: Error) => toast(error.message, 'bad'),
  );
}

export function SiteMenu({ site: { name, link } }: { readonly site: SiteStatus }) {
  const paused = link === 'paused';
  return (
    <Menu
      label="Actions"
      items={[
        { label: 'Edit…', onClick: () => edit(name) },
        link !== 'unpaired' && {
          label: paused ? 'Resume the link…' : 'Pause the link…',
          onClick: () => confirmAction(pauseSite(name, !paused)),
        },
        ownsCluster() && {
          label: 'Create a new token…',
          onClick: () => openDialog(<AddSiteDialog again={name} />),
        },
        ownsCluster() && {
          label: 'Enter a new token…',
          onClick: () => openDialog(<JoinSiteDialog again={name} />),
        },
        { label: 'Remove…', danger: true, onClick: () => confirmAction(removeSite(name)) },
      ]}
    />
  );
}
