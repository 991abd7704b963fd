/** What the filter of one instance does with its packets. */
import { useSignal } from '@preact/signals';
import { useRef } from 'preact/hooks';
import type { FirewallCounters, FirewallLog } from '../../src/node/services/api/firewall-types.ts';
import { causeText, countText, packetText } from '../../src/text/firewall-text.ts';
import { get, query } from '../api/client.ts';
import { useResource } from '../api/resource.ts';
import { Badge } from '../components/badge.tsx';
import { Command } from '../components/command.tsx';
import { DateTime } from '../components/date-time.tsx';
import { SelectField } from '../components/fields.tsx';
import { Card } from '../components/page.tsx';
import { Empty, Loaded, Notice } from '../components/states.tsx';
import { type Column, Table } from '../components/table.tsx';

type Packet = FirewallLog['packets'][number] & { readonly serial: number };

const shown_packets = 10;

const counter_columns: readonly Column<FirewallCounters['counters'][number]>[] = [
  { title: 'NIC', cell: ({ nic }) => nic },
  { title: 'Group', cell: ({ group }) => group ?? <span class="muted">Built in</span> },
  {
    title: 'Action',
    cell: ({ action }) =>
      action === 'allow' ? <Badge tone="ok">Allow</Badge> : <Badge tone="bad">Drop</Badge>,
  },
  { title: 'Rule', cell: ({ group, rule }) => <span class={group ? 'mono breakable' : ''}>{rule}</span> },
  {
    title: 'Matches',
    numeric: true,
    cell: ({ action, count }) => countText(action, count),
    sort: ({ count }) => count,
  },
];

const packet_columns: readonly Column<Packet>[] = [
  { title: 'Time', cell: ({ time }) => <DateTime time={time} /> },
  { title: 'NIC', cell: ({ nic }) => nic },
  { title: 'Direction', cell: ({ direction }) => (direction === 'in' ? 'Incoming' : 'Outgoing') },
  { title: 'Packet', cell: (packet) => <span class="mono">{packetText(packet)}</span> },
  { title: 'Reason', cell: causeText },
];

function DroppedPackets({ url }: { readonly url: string }) {
  const seen = useRef({ cursor: '', serial: 0, packets: [] as readonly Packet[] }).current;
  async function load() {
    const page = await get<FirewallLog>(`${url}?${new URLSearchParams({ cursor: seen.cursor })}`);
    const added = page.packets.map((packet) => ({ ...packet, serial: seen.serial++ }));
    seen.cursor = page.cursor;
    seen.packets = [...added.reverse(), ...seen.packets].slice(0, shown_packets);
    return { ...page, packets: seen.packets };
  }
  return (
    <Loaded resource={useResource(url, load, { every_ms: 1_000, timer_only: true })}>
      {({ packets, watching, warnings }) => (
        <>
          {warnings.map((warning) => (
            <Notice key={warning} tone="warn">
              Packets are not shown: {warning}.
            </Notice>
          ))}
          {(watching || packets.length > 0) && (
            <Card title="Latest dropped packets" flush>
              <Table
                label="Dropped packets"
                rows={packets}
                columns={packet_columns}
                rowKey={({ serial }) => serial}
                empty={<Empty title="Waiting for a dropped packet">Try the connection now.</Empty>}
              />
            </Card>
          )}
        </>
      )}
    </Loaded>
  );
}

function Counters({ url }: { readonly url: string }) {
  return (
    <Loaded resource={useResource(url, () => get<FirewallCounters>(url), { every_ms: 3_000 })}>
      {({ counters, warnings }) => (
        <Card title="Counters" flush>
          {counters.length > 0 &&
            warnings.map((warning) => (
              <Notice key={warning} tone="warn">
                Counters are missing: {warning}.
              </Notice>
            ))}
          <Table
            label="Counters"
            rows={counters}
            columns={counter_columns}
            rowKey={({ nic, group, action, rule }) => `${nic} ${group} ${action} ${rule}`}
            empty={<Empty title="There are no counters">{warnings.join('; ')}</Empty>}
          />
        </Card>
      )}
    </Loaded>
  );
}

export function Traffic() {
  const instances = useResource('firewall instance names', () =>
    query<{ name: string }>('instance', ['name']),
  );
  const chosen = useSignal('');
  const url = `/skein/v1/instances/${encodeURIComponent(chosen.value)}/firewall`;
  return (
    <>
      <Card>
        <Loaded resource={instances}>
          {(rows) => (
            <SelectField
              label="Instance"
              value={chosen}
              options={[['', 'Choose an instance'], ...rows.map(({ name }) => name)]}
            />
          )}
        </Loaded>
      </Card>
      {chosen.value && (
        <>
          <DroppedPackets key={url} url={`${url}/log`} />
          <Counters url={`${url}/counters`} />
          <Command
            commands={[
              ['firewall', 'counters', chosen.value],
              ['firewall', 'log', chosen.value],
            ]}
          />
        </>
      )}
    </>
  );
}
