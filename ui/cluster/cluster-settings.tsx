/** The cluster's settings and those of high availability, as cards with a dialog each. */
import { type Signal, signal } from '@preact/signals';
import { useMemo } from 'preact/hooks';
import { type HaTiming, ha_profiles } from '../../src/config/ha/ha-parameters.ts';
import { ActionDialog } from '../actions/action-dialog.tsx';
import { parseSize } from '../actions/sizes.ts';
import { query } from '../api/client.ts';
import { useResource } from '../api/resource.ts';
import { may } from '../api/session.ts';
import { Button } from '../components/button.tsx';
import { openDialog } from '../components/dialog.tsx';
import { SelectField, SizeField, TextField } from '../components/fields.tsx';
import { Card, Facts, Grid } from '../components/page.tsx';
import { Loaded } from '../components/states.tsx';
import { cluster_sections, ha_sections, type Section, timing_section } from './sections.ts';
import {
  type Change,
  type ClusterRow,
  changeSettings,
  choicesOf,
  choiceText,
  currentValue,
  fieldText,
  readField,
  type Setting,
  shownText,
} from './setting.ts';

interface Entry {
  readonly setting: Setting;
  readonly initial: string;
  readonly typed: Signal<string>;
}

interface SectionProps {
  readonly section: Section;
  readonly cluster: ClusterRow;
}

/**
 * Reports a default minimum memory above the maximum. The cluster itself accepts that, because scripts may
 * set the two values one after the other.
 */
function memoryProblem(entries: readonly Entry[]): string | null {
  const [least, most] = ['minmem', 'maxmem'].map((key) =>
    parseSize(entries.find(({ setting }) => setting.key === key)?.typed.value ?? ''),
  );
  return least && most && least > most ? 'The minimum cannot be more than the memory.' : null;
}

function SettingField({ setting, initial, typed, problem }: Entry & { readonly problem: string | null }) {
  const { label, help, unit, name, key } = setting;
  const read = readField(setting, typed.value);
  const error = typed.value !== initial && 'error' in read ? read.error : problem;
  const props = {
    label: unit === 'ms' ? `${label} (seconds)` : label,
    value: typed,
    hint: help,
    error,
    param: setting.refusal ?? key ?? name,
  };
  const choices = choicesOf(setting);
  if (choices)
    return (
      <SelectField {...props} options={choices.map((each) => [each, choiceText(setting, each)] as const)} />
    );
  return unit === 'mib' ? <SizeField {...props} /> : <TextField {...props} />;
}

function Profiles({ entries }: { readonly entries: readonly Entry[] }) {
  const fill = (timing: HaTiming) => (): void => {
    for (const { setting, typed } of entries)
      typed.value = fieldText(setting, timing[setting.key as keyof HaTiming]);
  };
  return (
    <>
      <p>Shorter times restart the guests of a dead host sooner, but need a reliable network.</p>
      <div class="row">
        <Button onClick={fill(ha_profiles.default)}>Use the default profile</Button>
        <Button onClick={fill(ha_profiles.fast)}>Use the fast profile</Button>
      </div>
    </>
  );
}

/** It submits only what the user has changed, so it does not undo what someone else changes meanwhile. */
function EditDialog({ section, cluster }: SectionProps) {
  const entries = useMemo(
    () =>
      section.settings.map((setting): Entry => {
        const initial = fieldText(setting, currentValue(setting, cluster));
        return { setting, initial, typed: signal(initial) };
      }),
    [section],
  );
  const problem = memoryProblem(entries);
  const edited = entries.filter(({ initial, typed }) => typed.value !== initial);
  const changes = edited.flatMap(({ setting, typed }): Change[] => {
    const read = readField(setting, typed.value);
    return 'value' in read ? [[setting, read.value]] : [];
  });
  return (
    <ActionDialog
      action={changeSettings(`Edit settings: ${section.title}`, changes)}
      incomplete={edited.length === 0 || changes.length < edited.length || problem !== null}
    >
      {section === timing_section && <Profiles entries={entries} />}
      {entries.map((entry) => (
        <SettingField
          key={entry.setting.label}
          {...entry}
          problem={entry.setting.key === 'minmem' ? problem : null}
        />
      ))}
    </ActionDialog>
  );
}

function SectionCard({ section, cluster }: SectionProps) {
  const edit = may('cluster', 'modify') && (
    <Button onClick={() => openDialog(<EditDialog section={section} cluster={cluster} />)}>Edit</Button>
  );
  return (
    <Card title={section.title} actions={edit}>
      <Facts
        items={section.settings.map((each) => [each.label, shownText(each, currentValue(each, cluster))])}
      />
    </Card>
  );
}

function Sections({ sections }: { readonly sections: readonly Section[] }) {
  const fields = [...new Set(sections.flatMap(({ settings }) => settings.map(({ name }) => name)))];
  const resource = useResource(`cluster ${fields}`, () => query<ClusterRow>('cluster', fields), {
    on: ['job'],
  });
  return (
    <Loaded resource={resource}>
      {([cluster = {}]) => (
        <Grid>
          {sections.map((section) => (
            <SectionCard key={section.title} section={section} cluster={cluster} />
          ))}
        </Grid>
      )}
    </Loaded>
  );
}

export const ClusterSettings = () => <Sections sections={cluster_sections} />;

export const HaSettings = () => <Sections sections={ha_sections} />;
