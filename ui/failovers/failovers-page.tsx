/** The timeline of each recent node failure. */
import type { FailoverReport, TimelineEntry } from '../../src/node/services/api/plan-types.ts';
import { get } from '../api/client.ts';
import { useResource } from '../api/resource.ts';
import { Badge, type Tone } from '../components/badge.tsx';
import { Command } from '../components/command.tsx';
import { Links } from '../components/links.tsx';
import { Card, Page } from '../components/page.tsx';
import { Empty, Loaded, Notice } from '../components/states.tsx';
import { dateTime, duration, plural, timeOfDay } from '../format.ts';
import { href } from '../shell/router.ts';
import './failovers.css';

const tones: Partial<Record<TimelineEntry['kind'], Tone>> = {
  lost: 'bad',
  fenced: 'bad',
  rebooted: 'bad',
  failed: 'bad',
  evidence: 'info',
  restarted: 'ok',
  member: 'ok',
};

function Timeline({ entries }: { readonly entries: readonly TimelineEntry[] }) {
  return (
    <ol class="timeline">
      {entries.map(({ time, kind, title, detail, job }, at) => (
        <li key={`${time} ${title}`} class={tones[kind]}>
          <div class="timeline-time">
            {timeOfDay(time)}
            {at > 0 && <span class="hint">+{duration(time - entries[0]!.time)}</span>}
          </div>
          <div class="timeline-text">
            <strong>{title}</strong> {job !== null && <a href={href('jobs', job)}>Job {job}</a>}
            {detail && <div class="muted">{detail}</div>}
          </div>
        </li>
      ))}
    </ol>
  );
}

function Failure({ failover, open }: { readonly failover: FailoverReport; readonly open: boolean }) {
  const { node, events, instances, instances_omitted, timeline } = failover;
  const left = instances.filter(({ start }) => start?.error !== null).map(({ name }) => name);
  const restarted = `${instances.length - left.length} of ${plural(instances.length, 'guest')} restarted`;
  return (
    <details class="card failure" open={open}>
      <summary>
        <h2>Failure of {node}</h2>
        <span class="muted">{dateTime(events[0]?.time)}</span>
        <Badge tone={left.length > 0 ? 'warn' : 'ok'}>
          {instances.length > 0 ? restarted : 'No guest affected'}
        </Badge>
      </summary>
      <div class="card-body">
        {failover.last_heartbeat === null && events[0]?.kind !== 'rebooted' && (
          <p class="muted">
            The time of the last heartbeat is not known, because the leader was elected after it.
          </p>
        )}
        <Timeline entries={timeline} />
        {left.length > 0 && (
          <Notice tone="warn">
            Not restarted: <Links to="instances" names={left} />. The page of each instance explains why.
          </Notice>
        )}
        {instances_omitted > 0 && (
          <p class="muted">The record leaves out {plural(instances_omitted, 'more guest')}.</p>
        )}
      </div>
    </details>
  );
}

export function FailoversPage() {
  const load = () => get<{ failovers: readonly FailoverReport[] }>('/skein/v1/failovers');
  const resource = useResource('failovers', load, { on: ['node', 'instance', 'job'] });
  return (
    <Page title="Failovers">
      <Loaded resource={resource}>
        {({ failovers }) =>
          failovers.length > 0 ? (
            <>
              {failovers.map((failover, at) => (
                <Failure key={failover.id} failover={failover} open={at === 0} />
              ))}
              <Command commands={[['ha', 'history']]} />
            </>
          ) : (
            <Card>
              <Empty title="No node failure has been recorded">
                When a node fails, this page shows how it was fenced and when each guest was restarted. To see
                what would happen, open a <a href={href('nodes')}>node</a> and choose “What if it fails?”.
              </Empty>
            </Card>
          )
        }
      </Loaded>
    </Page>
  );
}
