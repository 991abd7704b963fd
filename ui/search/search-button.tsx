/** Opens the search for all objects. Its code is loaded on demand. */
import { useEffect } from 'preact/hooks';
import { openDialog } from '../components/dialog.tsx';
import { Icon } from '../components/icon.tsx';
import { toast } from '../components/toast.tsx';

function openSearch(): void {
  import('./search-dialog.tsx').then(
    ({ SearchDialog }) => openDialog(<SearchDialog />),
    () => toast('The search cannot be loaded. Reload the page.', 'bad'),
  );
}

function onKey(event: KeyboardEvent): void {
  // A slash that is typed into a field or a guest's console belongs there.
  const is_typing = (event.target as Element).closest('input, textarea, select, .console');
  if (event.key !== '/' || is_typing || document.querySelector('dialog')) return;
  event.preventDefault();
  openSearch();
}

export function SearchButton() {
  useEffect(() => {
    addEventListener('keydown', onKey);
    return () => removeEventListener('keydown', onKey);
  }, []);
  return (
    <button type="button" class="button search-button" onClick={openSearch}>
      <Icon name="search" />
      Search all <kbd>/</kbd>
    </button>
  );
}
