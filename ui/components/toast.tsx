/** Short messages in a corner of the window. Errors and warnings stay until they are dismissed. */
import { signal } from '@preact/signals';
import type { ComponentChildren } from 'preact';
import type { Tone } from './badge.tsx';
import { Icon } from './icon.tsx';

interface Toast {
  readonly text: string;
  readonly tone: Tone;
  readonly details: ComponentChildren;
}

const shown_ms = 5_000;
const max_passing = 4;
const max_staying = 100;
const toasts = signal<readonly Toast[]>([]);

const stays = ({ tone }: Toast): boolean => tone === 'bad' || tone === 'warn';

function dismiss(which: Toast): void {
  toasts.value = toasts.value.filter((each) => each !== which);
}

export function toast(text: string, tone: Tone = 'ok', details: ComponentChildren = null): void {
  const added = { text, tone, details };
  // Each kind has its own limit, so that good news never pushes out an unread warning.
  const alike = toasts.value.filter((each) => stays(each) === stays(added));
  if (alike.length >= (stays(added) ? max_staying : max_passing)) dismiss(alike.at(-1)!);
  // The newest is first, where it is visible even if the list scrolls.
  toasts.value = [added, ...toasts.value];
  if (!stays(added)) setTimeout(() => dismiss(added), shown_ms);
}

export function Toasts() {
  return (
    <div class="toasts" aria-live="polite">
      {toasts.value.map((each) => (
        <div key={each} class={`toast notice ${each.tone}`}>
          <Icon name={each.tone === 'ok' ? 'check' : 'warning'} />
          <div>
            {each.text}
            {each.details}
          </div>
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
