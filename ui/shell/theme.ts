/** The colour theme. It follows the system unless the user has chosen one in this browser. */
import { computed, effect, signal } from '@preact/signals';

const storage_key = 'skein-theme';
const system = matchMedia('(prefers-color-scheme: dark)');
const system_dark = signal(system.matches);
system.addEventListener('change', () => {
  system_dark.value = system.matches;
});

/** `system`, `light` or `dark`. */
export const theme_choice = signal(localStorage.getItem(storage_key) ?? 'system');
export const dark = computed(() =>
  theme_choice.value === 'system' ? system_dark.value : theme_choice.value === 'dark',
);

effect(() => {
  localStorage.setItem(storage_key, theme_choice.value);
  document.documentElement.dataset['theme'] = dark.value ? 'dark' : 'light';
});
