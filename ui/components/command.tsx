import { commandLine } from '../actions/action.ts';
import { CopyButton } from './button.tsx';

const max_shown_chars = 1_500;

/** Shows the `skein` commands that do the same as the surrounding form. */
export function Command({ commands }: { readonly commands: readonly (readonly string[])[] }) {
  if (commands.length === 0) return null;
  const text = commands.map(commandLine).join('\n');
  return (
    <div class="command">
      <div class="command-head">
        Equivalent command
        <CopyButton text={text} label="Copy the command" />
      </div>
      <pre>{text.length > max_shown_chars ? `${text.slice(0, max_shown_chars)}…` : text}</pre>
    </div>
  );
}
