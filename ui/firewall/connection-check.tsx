/** Asks the cluster whether its rules allow a connection. */
import { useSignal } from '@preact/signals';
import type { FirewallCheck } from '../../src/node/services/api/firewall-types.ts';
import { positional } from '../actions/action.ts';
import { get } from '../api/client.ts';
import { Badge } from '../components/badge.tsx';
import { Button } from '../components/button.tsx';
import { Command } from '../components/command.tsx';
import { SelectField, TextField } from '../components/fields.tsx';
import { Card, type Fact, Facts } from '../components/page.tsx';
import { Notice, Spinner } from '../components/states.tsx';

const protocols = ['tcp', 'udp', 'icmp', 'gre', 'esp', 'vrrp', 'sctp'];
const places = { out: 'Outgoing', network: 'Network', in: 'Incoming' };
const end_hint = 'An instance, INSTANCE:NIC or an address.';

const endText = (name: string, address: string | null): string =>
  address && address !== name ? `${name} (${address})` : name;

function Path({ path }: { readonly path: FirewallCheck['paths'][number] }) {
  const steps = path.steps.map(
    ({ at, allowed, reason }): Fact => [
      places[at],
      <span key={at}>
        <Badge tone={allowed ? 'ok' : 'bad'}>{allowed ? 'Allowed' : 'Dropped'}</Badge> {reason}
      </span>,
    ],
  );
  return (
    <div class="stack">
      <Notice tone={path.allowed ? 'ok' : 'warn'}>
        The {path.family} connection from {endText(path.from, path.source)} to{' '}
        {endText(path.to, path.destination)} is <strong>{path.allowed ? 'allowed' : 'dropped'}</strong>.
      </Notice>
      <Facts items={steps} />
    </div>
  );
}

function Answer({ answer }: { readonly answer: FirewallCheck | Error | null }) {
  if (answer === null) return <Spinner />;
  if (answer instanceof Error) return <Notice tone="bad">{answer.message}</Notice>;
  return (
    <>
      {answer.paths.map((path, at) => (
        <Path key={at} path={path} />
      ))}
    </>
  );
}

export function ConnectionCheck() {
  const [from, to, protocol, port] = [useSignal(''), useSignal(''), useSignal('tcp'), useSignal('')];
  const last = useSignal<{ url: string; answer: FirewallCheck | Error | null } | null>(null);
  const has_port = ['tcp', 'udp'].includes(protocol.value);
  const question = {
    from: from.value.trim(),
    to: to.value.trim(),
    protocol: protocol.value,
    ...(has_port && { port: port.value.trim() }),
  };
  const url = `/skein/v1/firewall-check?${new URLSearchParams(question)}`;
  const is_complete = !Object.values(question).includes('');
  async function check(event: Event): Promise<void> {
    event.preventDefault();
    last.value = { url, answer: null };
    const answer = await get<FirewallCheck>(url).catch((error: Error) => error);
    if (last.value.url === url) last.value = { url, answer };
  }
  return (
    <Card>
      <form class="stack" onSubmit={check}>
        <p class="muted">The check reads the configured rules, and sends no packet.</p>
        <div class="field-row">
          <TextField label="From" value={from} hint={end_hint} required />
          <TextField label="To" value={to} hint={end_hint} required />
          <SelectField label="Protocol" value={protocol} options={protocols} />
          {has_port && <TextField label="Port" type="number" value={port} required />}
        </div>
        <div class="row">
          <Button submit kind="primary" disabled={!is_complete}>
            Check
          </Button>
        </div>
      </form>
      {last.value?.url === url && <Answer answer={last.value.answer} />}
      {is_complete && (
        <Command commands={[['firewall', 'check', ...positional(...Object.values(question))]]} />
      )}
    </Card>
  );
}
