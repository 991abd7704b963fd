/** The console tab of an instance, which offers the kinds of console that the instance has. */
import { useSignal } from '@preact/signals';
import { get, path } from '../api/client.ts';
import { useResource } from '../api/resource.ts';
import { mayInstance } from '../api/session.ts';
import { Card } from '../components/page.tsx';
import { Empty, Loaded } from '../components/states.tsx';
import type { Instance } from '../instances/instance.ts';
import type { ConsoleKind } from './connection.ts';
import { ConsoleView } from './console-view.tsx';
import './consoles.css';

type Offers = Readonly<
  Record<ConsoleKind | 'spice', { readonly available: boolean; readonly reason: string | null }>
>;

const labels = { vnc: 'Graphical', serial: 'Serial' };

function Consoles({ name }: { readonly name: string }) {
  const url = path`/skein/v1/instances/${name}/console`;
  const offers = useResource(url, () => get<Offers>(url), { on: ['job'] });
  const chosen = useSignal<ConsoleKind | null>(null);
  function show(offered: Offers) {
    const kind = chosen.value ?? (offered.vnc.available || !offered.serial.available ? 'vnc' : 'serial');
    const picker = (
      <>
        <fieldset class="segments" aria-label="Kind of console">
          {Object.entries(labels).map(([id, label]) => (
            <button
              key={id}
              type="button"
              aria-pressed={id === kind}
              onClick={() => (chosen.value = id as ConsoleKind)}
            >
              {label}
            </button>
          ))}
        </fieldset>
        {offered.spice.available && (
          <a class="button small" href={`${url}.vv`} download={`${name}.vv`}>
            SPICE file for remote-viewer
          </a>
        )}
      </>
    );
    if (offered[kind].available)
      return (
        <ConsoleView key={kind} name={name} kind={kind}>
          {picker}
        </ConsoleView>
      );
    return (
      <section class="card">
        <div class="card-head">
          <div class="row">{picker}</div>
        </div>
        <Empty title="This console is not available">{offered[kind].reason}</Empty>
      </section>
    );
  }
  // Hide load errors once there is data. The page already says when the cluster is unreachable, and an open
  // console may still work.
  return <Loaded resource={offers.data ? { ...offers, error: null } : offers}>{show}</Loaded>;
}

export function ConsoleTab({ instance }: { readonly instance: Instance }) {
  if (mayInstance('console', instance)) return <Consoles name={instance.name} />;
  return (
    <Card>
      <Empty title="You do not have the right to open this console">It needs instance:console.</Empty>
    </Card>
  );
}
