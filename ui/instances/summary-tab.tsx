import { os_image_param } from '../../src/config/instances/os-parameters.ts';
import type { Reason } from '../../src/errors/reasons.ts';
import { evidenceText } from '../../src/text/terms.ts';
import { get, path } from '../api/client.ts';
import { useResource } from '../api/resource.ts';
import { may } from '../api/session.ts';
import { Badge, Tags } from '../components/badge.tsx';
import { CopyButton } from '../components/button.tsx';
import { type HistoryGraph, HistoryGraphs } from '../components/history.tsx';
import { NodeLink } from '../components/links.tsx';
import { Card, Facts, Grid } from '../components/page.tsx';
import { RunbookLink } from '../components/runbook-link.tsx';
import { Loaded } from '../components/states.tsx';
import { ago, bytes, dateTime, duration, mib, percent, plural, rate } from '../format.ts';
import { SubjectProblems } from '../overview/subject-problems.tsx';
import { ReplicaState } from '../storage/replica-state.tsx';
import { diskTotalMib, type Instance } from './instance.ts';
import { whyParagraphs } from './why-text.ts';

interface Why {
  readonly lines: readonly string[];
  readonly reasons?: readonly Reason[];
  readonly log: readonly {
    readonly time: number;
    readonly epoch: number;
    readonly from: string;
    readonly to: string;
    readonly evidence: { readonly text: string };
  }[];
}

const max_moves = 4;

const graphs: readonly HistoryGraph[] = [
  { title: 'CPU', format: percent, max: 1, lines: { cpu_ratio: 'Used', steal_ratio: 'Steal' } },
  { title: 'Memory', format: bytes, lines: { memory_used_bytes: 'Used', memory_total_bytes: 'Total' } },
  {
    title: 'Disk',
    format: rate,
    lines: { disk_read_bytes_per_s: 'Read', disk_write_bytes_per_s: 'Written' },
  },
  {
    title: 'Network',
    format: rate,
    lines: { net_receive_bytes_per_s: 'Received', net_transmit_bytes_per_s: 'Sent' },
  },
  {
    title: 'Disk latency',
    format: duration,
    lines: { disk_read_latency_s: 'Read', disk_write_latency_s: 'Write' },
  },
];

const nodeLink = (name: string | null | undefined) => name && <NodeLink name={name} />;

function Details({ instance }: { readonly instance: Instance }) {
  const { mirror, snodes, tags, disk_template, site_replication } = instance;
  const addresses = [
    ...new Set([
      ...(instance.addresses ?? []),
      ...(instance.guest_addresses ?? instance.boot_addresses ?? []),
    ]),
  ];
  const disks =
    instance['disk.sizes'].length > 0 ? `${mib(diskTotalMib(instance))}, ${disk_template}` : 'None';
  const replica = (
    <span class="row">
      {nodeLink(snodes[0])}
      {mirror && <ReplicaState mirror={mirror} />}
    </span>
  );
  const address_list = addresses.map((address) => (
    <div key={address}>
      <span class="address">
        <span>{address}</span>
        <CopyButton text={address} />
      </span>
    </div>
  ));
  return (
    <Card title="Details">
      <Facts
        items={[
          [
            'Description',
            instance.description !== '' && <span class="description">{instance.description}</span>,
          ],
          ['Project', instance.project || null],
          ['Node', nodeLink(instance.pnode)],
          ['Failover', instance.protected ? 'Protected' : instance.protection_advice || 'Unknown'],
          ['Secondary replica', Boolean(mirror) && replica],
          [
            'Second site',
            site_replication && (
              <Badge tone={site_replication === 'current' ? 'ok' : 'warn'}>
                Replication: {site_replication}
              </Badge>
            ),
          ],
          ['Addresses', addresses.length > 0 && address_list],
          ['Size', `${plural(instance['be/vcpus'], 'vCPU')}, ${mib(instance['be/maxmem'])} of memory`],
          ['Disks', disks],
          ['Installed from', instance.osparams[os_image_param] || instance.os || null],
          ['Tags', tags.length > 0 && <Tags tags={tags} />],
          ['Created', dateTime(instance.ctime)],
        ]}
      />
    </Card>
  );
}

function Placement({ instance: { uuid, pnode, status } }: { readonly instance: Instance }) {
  const url = path`/skein/v1/instances/${uuid}/why`;
  const why = useResource(url, () => get<Why>(url), { on: ['instance', 'node'], every_ms: 10_000 });
  return (
    <Card title={status === 'running' ? `Why it runs on ${pnode}` : `Why it is on ${pnode}`}>
      <Loaded resource={why}>
        {({ lines: [, ...lines], reasons = [], log }) => (
          <>
            <ul class="reasons">
              {log
                .slice(-max_moves)
                .toReversed()
                .map(({ epoch, time, from, to, evidence }) => (
                  <li key={epoch}>
                    {from ? `Moved from ${from} to ${to}` : `Placed on ${to}`},{' '}
                    <span title={dateTime(time)}>{ago(time)}</span>
                    <div class="hint">{evidenceText(evidence.text)}</div>
                  </li>
                ))}
            </ul>
            {whyParagraphs(lines).map((line) => (
              <p key={line}>{line}</p>
            ))}
            {reasons.map((reason) => (
              <RunbookLink key={reason} reason={reason} />
            ))}
          </>
        )}
      </Loaded>
    </Card>
  );
}

export function SummaryTab({ instance }: { readonly instance: Instance }) {
  return (
    <>
      <SubjectProblems type="instance" name={instance.name} />
      <Grid>
        <Details instance={instance} />
        {may('instance', 'read', instance.name) && <Placement instance={instance} />}
      </Grid>
      <HistoryGraphs kind="instances" name={instance.uuid} graphs={graphs} />
    </>
  );
}
