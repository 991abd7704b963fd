import { useSignal } from '@preact/signals';
import { useEffect, useMemo } from 'preact/hooks';
import { closeDialog, Dialog } from '../components/dialog.tsx';
import { SearchBox } from '../components/search-box.tsx';
import { Notice } from '../components/states.tsx';
import { plural } from '../format.ts';
import { navigate } from '../shell/router.ts';
import { type Found, rank } from './rank.ts';
import { usableSources } from './sources.ts';
import './search.css';

const max_results = 30;

/** Each kind appears as soon as it has loaded, so that a slow or failing one does not hide the others. */
function useObjects(): { all: readonly Found[]; problems: readonly string[]; is_loading: boolean } {
  const sources = useMemo(usableSources, []);
  const answers = useSignal<readonly (readonly Found[] | string | null)[]>(sources.map(() => null));
  useEffect(() => {
    for (const [at, { kind, load }] of sources.entries())
      void load()
        .then(
          (rows) => rows.map((row) => ({ ...row, kind })),
          (error: Error) => `${kind}s could not be searched: ${error.message}`,
        )
        .then((answer) => {
          answers.value = answers.value.with(at, answer);
        });
  }, []);
  return {
    all: answers.value.flatMap((answer) => (typeof answer === 'string' ? [] : (answer ?? []))),
    problems: answers.value.filter((answer) => typeof answer === 'string'),
    is_loading: answers.value.includes(null),
  };
}

function moveFocus(event: KeyboardEvent): void {
  const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
  if (step === undefined) return;
  event.preventDefault();
  const stops = [...(event.currentTarget as Element).querySelectorAll<HTMLElement>('input, a')];
  stops[stops.indexOf(event.target as HTMLElement) + step]?.focus();
}

export function SearchDialog() {
  const search = useSignal('');
  const { all, problems, is_loading } = useObjects();
  const found = rank(all, search.value);
  function openFirst(): void {
    if (!found[0]) return;
    closeDialog();
    navigate(found[0].url);
  }
  const count =
    found.length > max_results
      ? `These are the first ${max_results} of ${plural(found.length, 'result')}.`
      : plural(found.length, 'result');
  return (
    <Dialog title="Search all objects" onSubmit={openFirst}>
      <search class="stack" onKeyDown={moveFocus}>
        <SearchBox label="Name, address, tag or job number" value={search} />
        <div class="search-results">
          {found.slice(0, max_results).map(({ kind, name, url, note, details }) => (
            <a key={`${kind} ${url} ${name}`} href={url} onClick={closeDialog}>
              <strong>{name}</strong>
              <span class="muted">{note ?? details.join(', ')}</span>
              <span class="tag">{kind}</span>
            </a>
          ))}
        </div>
      </search>
      <p class="hint" role="status">
        {is_loading
          ? 'Loading…'
          : search.value.trim()
            ? count
            : 'Enter opens the first result, and the arrow keys choose another.'}
      </p>
      {problems.map((text) => (
        <Notice key={text} tone="warn">
          {text}
        </Notice>
      ))}
    </Dialog>
  );
}
