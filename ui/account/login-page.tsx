import { useSignal } from '@preact/signals';
import { useEffect, useRef } from 'preact/hooks';
import type { ApiError } from '../api/client.ts';
import { logIn, session_error } from '../api/session.ts';
import { beginSignOn, loadRealms, type Realm, sign_on_error } from '../api/sign-on.ts';
import { Button } from '../components/button.tsx';
import { SelectField, TextField } from '../components/fields.tsx';
import { Logo } from '../components/icon.tsx';
import { ManualLink, Notice, RequestError } from '../components/states.tsx';
import './account.css';

export function LoginPage() {
  const name = useSignal('');
  const password = useSignal('');
  const code = useSignal('');
  const needs_code = useSignal(false);
  const busy = useSignal(false);
  const error = useSignal<Error | null>(null);
  const realms = useSignal<readonly Realm[]>([]);
  const realm = useSignal('');
  const namesOf = (type: Realm['type']) =>
    realms.value.filter((each) => each.type === type).map((each) => each.name);
  useEffect(() => {
    void loadRealms().then((found) => {
      realms.value = found;
    });
  }, []);
  const form = useRef<HTMLFormElement>(null);
  useEffect(() => {
    document.title = 'Log in · Skein';
    form.current?.querySelectorAll('input')[needs_code.value ? 2 : 0]?.focus();
  }, [needs_code.value]);

  async function submit(event: Event): Promise<void> {
    event.preventDefault();
    if (busy.value) return;
    busy.value = true;
    error.value = null;
    await logIn(name.value.trim(), password.value, code.value.replaceAll(' ', ''), realm.value).catch(
      (refusal: ApiError) => {
        const asks_for_code = refusal.body['needs_code'] === true && !needs_code.value;
        if (asks_for_code) needs_code.value = true;
        else error.value = refusal;
      },
    );
    busy.value = false;
  }

  return (
    <main class="centered">
      <div class="login">
        <Logo />
        <h1>Log in to Skein</h1>
        <form ref={form} class="card card-body" onSubmit={submit}>
          {session_error.value && (
            <Notice tone="warn">
              <RequestError error={session_error.value} />
            </Notice>
          )}
          <TextField label="User name" value={name} autocomplete="username" required />
          <TextField
            label="Password"
            value={password}
            type="password"
            autocomplete="current-password"
            required
          />
          {namesOf('ldap').length > 0 && (
            <SelectField label="Realm" value={realm} options={[['', 'Local users'], ...namesOf('ldap')]} />
          )}
          {needs_code.value && (
            <TextField
              label="One-time code"
              hint="Enter the six digits from your authenticator app."
              value={code}
              type="number"
              autocomplete="one-time-code"
              required
            />
          )}
          {error.value && (
            <Notice tone="bad">
              <RequestError error={error.value} />
            </Notice>
          )}
          <Button submit kind="primary">
            {busy.value ? 'Logging in…' : 'Log in'}
          </Button>
          {namesOf('oidc').map((each) => (
            <Button key={each} onClick={() => beginSignOn(each)}>
              Continue with {each}
            </Button>
          ))}
          {sign_on_error.value && <Notice tone="bad">{sign_on_error.value}</Notice>}
        </form>
        <p class="hint">
          To create a user, run <code>skein user add NAME admin</code> on any node.
        </p>
        <ManualLink>Manual and runbooks</ManualLink>
      </div>
    </main>
  );
}
