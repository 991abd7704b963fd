/**
 * The entry point of the manual. It adds the controls to a page that scripts/manual has rendered, and calls
 * no API.
 */
import { useSignal } from '@preact/signals';
import { render } from 'preact';
import '../styles/tokens.css';
import '../styles/base.css';
import '../styles/layout.css';
import '../styles/controls.css';
import './manual.css';
import { Icon } from '../components/icon.tsx';
import { ThemeButton } from '../shell/theme-button.tsx';
import { Search } from './search.tsx';

const element = (selector: string): HTMLElement => document.querySelector(selector)!;

function MenuButton() {
  const open = useSignal(false);
  return (
    <button
      type="button"
      class="button quiet menu-toggle"
      aria-label="Menu"
      aria-expanded={open.value}
      onClick={() => (open.value = element('.sidebar').classList.toggle('open'))}
    >
      <Icon name="menu" />
    </button>
  );
}

addEventListener('DOMContentLoaded', () => {
  render(<MenuButton />, element('#Menu'));
  render(<ThemeButton />, element('#Theme'));
  render(<Search sections_url={element('#Search').dataset['sections']!} />, element('#Search'));
  // In the narrow layout, collapse the table of contents, because it would push the text off the screen.
  if (getComputedStyle(element('.document')).flexDirection === 'column')
    document.querySelector('.contents details')?.removeAttribute('open');
});
