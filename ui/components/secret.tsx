import { CopyButton } from './button.tsx';
import { Notice } from './states.tsx';

/** Shows a secret that the cluster does not store. */
export function Secret({ label, text }: { readonly label: string; readonly text: string }) {
  return (
    <>
      <div class="command">
        <div class="command-head">
          {label}
          <CopyButton text={text} label={`Copy the ${label.toLowerCase()}`} />
        </div>
        <pre>{text}</pre>
      </div>
      <Notice tone="warn">Copy it now, and keep it secret. It will not be shown again.</Notice>
    </>
  );
}
