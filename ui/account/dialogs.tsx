/** The dialogs that change the user's own password and second factor. */
import { useSignal } from '@preact/signals';
import type { ComponentChildren } from 'preact';
import { useEffect } from 'preact/hooks';
import { send } from '../api/client.ts';
import { loadSession, session, session_url } from '../api/session.ts';
import { Button, CopyButton } from '../components/button.tsx';
import { Command } from '../components/command.tsx';
import { closeDialog, Dialog } from '../components/dialog.tsx';
import { TextField } from '../components/fields.tsx';
import { Notice, Spinner } from '../components/states.tsx';

interface FormProps {
  readonly title: string;
  readonly verb: string;
  /** The words of the equivalent `skein user` command, before the user's name. */
  readonly command: readonly string[];
  readonly incomplete?: boolean;
  save(password: string): Promise<unknown>;
  readonly children: ComponentChildren;
}

/** The common form of these dialogs. It asks for the current password, which every change needs. */
function AccountForm({ title, verb, command, incomplete, save, children }: FormProps) {
  const password = useSignal('');
  const error = useSignal<string | null>(null);
  const busy = useSignal(false);
  async function submit(): Promise<void> {
    busy.value = true;
    try {
      await save(password.value);
      closeDialog();
      await loadSession();
    } catch (reason) {
      error.value = (reason as Error).message;
    }
    busy.value = false;
  }
  const footer = (
    <>
      <Button onClick={closeDialog}>Cancel</Button>
      <Button submit kind="primary" disabled={incomplete || busy.value}>
        {verb}
      </Button>
    </>
  );
  return (
    <Dialog title={title} footer={footer} onSubmit={submit}>
      <TextField
        label="Current password"
        value={password}
        type="password"
        autocomplete="current-password"
        required
      />
      {children}
      <Command commands={[['user', ...command, session.value?.name ?? '']]} />
      {error.value && <Notice tone="bad">{error.value}</Notice>}
    </Dialog>
  );
}

export function PasswordDialog() {
  const first = useSignal('');
  const second = useSignal('');
  const differs = first.value !== second.value;
  return (
    <AccountForm
      title="Change password"
      verb="Change and log out"
      command={['passwd']}
      incomplete={differs}
      save={(password) => send('PUT', `${session_url}/password`, { password, new_password: first.value })}
    >
      <TextField
        label="New password"
        value={first}
        type="password"
        autocomplete="new-password"
        hint="Use at least 8 characters. All your sessions will end."
        required
      />
      <TextField
        label="Repeat the new password"
        value={second}
        type="password"
        autocomplete="new-password"
        error={second.value !== '' && differs && 'The passwords differ.'}
        required
      />
    </AccountForm>
  );
}

interface TotpOffer {
  readonly secret: string;
  /** The rows of the QR code. True is a dark module. */
  readonly qr: readonly (readonly boolean[])[];
}

function QrCode({ rows }: { readonly rows: TotpOffer['qr'] }) {
  const squares = rows.flatMap((row, y) => row.map((dark, x) => (dark ? `M${x} ${y}h1v1h-1z` : '')));
  return (
    <svg
      class="qr-code"
      viewBox={`-4 -4 ${rows.length + 8} ${rows.length + 8}`}
      role="img"
      aria-label="QR code of the secret"
    >
      <path d={squares.join('')} />
    </svg>
  );
}

export function EnableTotpDialog() {
  const offer = useSignal<TotpOffer | Error | null>(null);
  const code = useSignal('');
  useEffect(() => {
    const keep = (answer: TotpOffer | Error) => (offer.value = answer);
    send<TotpOffer>('POST', `${session_url}/totp`).then(keep, keep);
  }, []);
  const title = 'Turn on two-factor authentication';
  if (offer.value === null || offer.value instanceof Error)
    return (
      <Dialog title={title}>
        {offer.value ? <Notice tone="bad">{offer.value.message}</Notice> : <Spinner />}
      </Dialog>
    );
  const { secret, qr } = offer.value;
  const save = (password: string) =>
    send('PUT', `${session_url}/totp`, { password, secret, code: code.value.replaceAll(' ', '') });
  return (
    <AccountForm title={title} verb="Turn on" command={['totp']} save={save}>
      <p>
        Scan this code with an authenticator app, or enter the secret <code>{secret}</code>
        <CopyButton text={secret} label="Copy the secret" />
      </p>
      <QrCode rows={qr} />
      <TextField label="One-time code" value={code} type="number" autocomplete="one-time-code" required />
    </AccountForm>
  );
}

export function DisableTotpDialog() {
  const code = useSignal('');
  const save = (password: string) =>
    send('DELETE', `${session_url}/totp`, { password, code: code.value.replaceAll(' ', '') });
  return (
    <AccountForm
      title="Turn off two-factor authentication"
      verb="Turn off"
      command={['totp', '--disable']}
      save={save}
    >
      <TextField label="One-time code" value={code} type="number" autocomplete="one-time-code" required />
    </AccountForm>
  );
}
