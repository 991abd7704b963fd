import { Button } from '../components/button.tsx';
import { dark, theme_choice } from './theme.ts';

export function ThemeButton() {
  return (
    <Button
      kind="quiet"
      icon={dark.value ? 'sun' : 'moon'}
      label={dark.value ? 'Use the light theme' : 'Use the dark theme'}
      onClick={() => (theme_choice.value = dark.value ? 'light' : 'dark')}
    />
  );
}
