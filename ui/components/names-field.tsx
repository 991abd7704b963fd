import type { Signal } from '@preact/signals';
import { useRef } from 'preact/hooks';
import type { Resource } from '../api/resource.ts';
import './names-field.css';

interface Props {
  readonly label: string;
  /** The chosen names, sorted. */
  readonly value: Signal<readonly string[]>;
  readonly offered: Omit<Resource<readonly { readonly name: string; readonly about?: string }[]>, 'reload'>;
  readonly hint: string;
}

/**
 * A field for choosing several objects. The initially chosen names are offered even if the list cannot be
 * loaded.
 */
export function NamesField({ label, value, offered: { data, error }, hint }: Props) {
  const initial = useRef(value.value).current;
  const names = [...new Set([...initial, ...value.value, ...(data ?? []).map(({ name }) => name)])].sort();
  function choose(name: string, is_chosen: boolean): void {
    value.value = names.filter((each) => (each === name ? is_chosen : value.value.includes(each)));
  }
  const abouts = new Map(data?.map(({ name, about }) => [name, about]));
  const note = data?.length === 0 ? 'There are none yet.' : hint;
  return (
    <fieldset class="names-field">
      <legend>{label}</legend>
      <div class="row">
        {names.map((name) => (
          <label key={name} class="check breakable">
            <input
              type="checkbox"
              checked={value.value.includes(name)}
              onChange={(event) => choose(name, event.currentTarget.checked)}
            />
            {name}
            {abouts.get(name) && <span class="muted">{abouts.get(name)}</span>}
          </label>
        ))}
      </div>
      <div class="hint">{error ? `The list could not be loaded: ${error.message}` : note}</div>
    </fieldset>
  );
}
