import type { Signal } from '@preact/signals';
import { useRef } from 'preact/hooks';
import { query } from '../api/client.ts';
import { useResource } from '../api/resource.ts';
import './firewall.css';

interface Props {
  /** The names, sorted as the cluster stores them. */
  readonly value: Signal<readonly string[]>;
  readonly hint: string;
}

/** Chooses security groups. Those that it begins with are offered even if the list cannot be loaded. */
export function GroupsField({ value, hint }: Props) {
  const { data, error } = useResource(
    'security group names',
    () => query<{ name: string }>('firewall', ['name']),
    {
      on: ({ text }) => text.startsWith('success FIREWALL_'),
    },
  );
  const initial = useRef(value.value).current;
  const names = [...new Set([...initial, ...value.value, ...(data ?? []).map(({ name }) => name)])].sort();
  function choose(name: string, is_chosen: boolean): void {
    value.value = names.filter((each) => (each === name ? is_chosen : value.value.includes(each)));
  }
  const note = data?.length === 0 ? 'The cluster has none yet.' : hint;
  return (
    <fieldset class="group-choice">
      <legend>Security groups</legend>
      <div class="row">
        {names.map((name) => (
          <label key={name} class="check breakable">
            <input
              type="checkbox"
              checked={value.value.includes(name)}
              onChange={(event) => choose(name, event.currentTarget.checked)}
            />
            {name}
          </label>
        ))}
      </div>
      <div class="hint">{error ? `The groups could not be loaded: ${error.message}` : note}</div>
    </fieldset>
  );
}
