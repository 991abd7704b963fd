import type { Signal } from '@preact/signals';

export function SearchBox({ label, value }: { readonly label: string; readonly value: Signal<string> }) {
  return (
    <div>
      <input
        type="search"
        aria-label={label}
        placeholder={label}
        value={value.value}
        onInput={(event) => (value.value = event.currentTarget.value)}
      />
    </div>
  );
}

/** Whether each word of the search occurs in one of the texts. */
export function matchesSearch(search: string, texts: readonly (string | number | null)[]): boolean {
  const all = texts.join(' ').toLowerCase();
  return search
    .toLowerCase()
    .split(/\s+/)
    .every((word) => all.includes(word));
}
