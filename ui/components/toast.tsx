/** Short messages in a corner of the window. Errors stay until they are dismissed. */
import { signal } from '@preact/signals';
import type { Tone } from './badge.tsx';
import { Icon } from './icon.tsx';

interface Toast {
  readonly text: string;
  readonly tone: Tone;
}

const shown_ms = 5_000;
const max_toasts = 4;
const toasts = signal<readonly Toast[]>([]);

function dismiss(which: Toast): void {
  toasts.value = toasts.value.filter((each) => each !== which);
}

export function toast(text: string, tone: Tone = 'ok'): void {
  const added = { text, tone };
  toasts.value = [...toasts.value, added].slice(-max_toasts);
  if (tone !== 'bad') setTimeout(() => dismiss(added), shown_ms);
}

export function Toasts() {
  return (
    <div class="toasts" aria-live="polite">
      {toasts.value.map((each) => (
        <div key={each} class={`toast notice ${each.tone}`}>
          <Icon name={each.tone === 'ok' ? 'check' : 'warning'} />
          <div>{each.text}</div>
          <button
            type="button"
            class="button quiet small icon-only"
            aria-label="Dismiss"
            onClick={() => dismiss(each)}
          >
            <Icon name="close" />
          </button>
        </div>
      ))}
    </div>
  );
}
