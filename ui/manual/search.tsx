/** The search field of the manual. Its results take the place of the page. */
import { computed, signal } from '@preact/signals';
import { useEffect } from 'preact/hooks';
import { createFind, type Find, type Hit } from './find.ts';

const load_timeout_ms = 60_000;
const max_query_chars = 300;

const queryInAddress = (): string =>
  (new URLSearchParams(location.search).get('q') ?? '').slice(0, max_query_chars);
const query = signal(queryInAddress());
const find = signal<Find | 'unused' | 'loading' | 'failed'>('unused');
const found = computed(() => (typeof find.value === 'function' ? find.value(query.value) : null));

async function load(url: string): Promise<void> {
  if (find.value !== 'unused' && find.value !== 'failed') return;
  find.value = 'loading';
  try {
    const response = await fetch(url, { signal: AbortSignal.timeout(load_timeout_ms) });
    find.value = await createFind(await response.json());
  } catch {
    find.value = 'failed';
  }
}

/** The address keeps the query, so that the Back button returns to the results. */
function setQuery(text: string): void {
  query.value = text;
  history.replaceState(null, '', text === '' ? location.pathname : `?${new URLSearchParams({ q: text })}`);
}

function onKey(event: KeyboardEvent): void {
  if (event.ctrlKey || event.metaKey || event.altKey || event.isComposing) return;
  const stops = [...document.querySelectorAll<HTMLElement>('#Search :is(input, a)')];
  const at = stops.indexOf(event.target as HTMLElement);
  if (event.key === '/' && at !== 0) stops[0]?.focus();
  else if (at < 0) return;
  else if (event.key === 'ArrowDown') stops[at + 1]?.focus();
  else if (event.key === 'ArrowUp') stops[at - 1]?.focus();
  else if (event.key === 'Enter' && at === 0) stops[1]?.click();
  else if (event.key === 'Escape') {
    stops[0]?.focus();
    setQuery('');
  } else return;
  event.preventDefault();
}

function statusText(): string {
  if (find.value === 'failed')
    return 'The search cannot be loaded. The node may be down or upgraded. Reload the page.';
  if (found.value === null) return 'Loading…';
  if (found.value.hits.length === 0) return 'Nothing was found.';
  return found.value.is_partial
    ? 'No section has all of these words. These come closest.'
    : 'These sections match best.';
}

function Result({ hit: { url, page, heading, excerpt } }: { readonly hit: Hit }) {
  return (
    <li>
      <a href={url}>{page === heading ? page : `${page} › ${heading}`}</a>
      <p>{excerpt.map((piece, at) => (at % 2 === 1 ? <mark key={at}>{piece}</mark> : piece))}</p>
    </li>
  );
}

export function Search({ sections_url }: { readonly sections_url: string }) {
  const is_used = query.value.trim() !== '';
  useEffect(() => {
    if (is_used) void load(sections_url);
  }, [is_used]);
  return (
    <>
      <input
        type="search"
        aria-label="Search the manual"
        aria-keyshortcuts="/"
        placeholder="Search topics, commands and errors"
        maxLength={max_query_chars}
        value={query.value}
        onFocus={() => load(sections_url)}
        onInput={({ currentTarget }) => setQuery(currentTarget.value)}
      />
      <p class="muted" role="status">
        {is_used && statusText()}
      </p>
      {is_used && (
        <ol class="results">
          {found.value?.hits.map((hit) => (
            <Result key={hit.url} hit={hit} />
          ))}
        </ol>
      )}
    </>
  );
}

addEventListener('keydown', onKey);
addEventListener('popstate', () => {
  query.value = queryInAddress();
});
