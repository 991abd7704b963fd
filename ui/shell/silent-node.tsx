/** Says that the page's node does not answer, and links to the other nodes. */
import { signal } from '@preact/signals';
import { Fragment } from 'preact';
import { useEffect } from 'preact/hooks';
import type { Health } from '../../src/node/services/health/health-types.ts';
import { get, query } from '../api/client.ts';
import { node_silent } from '../api/liveness.ts';
import { useResource } from '../api/resource.ts';
import { may } from '../api/session.ts';
import { Notice } from '../components/states.tsx';
import { type KnownNodes, nodeLinks } from './node-links.ts';

const known = signal<KnownNodes | null>(null);

async function loadNodes(): Promise<KnownNodes> {
  const nodes = await query<KnownNodes['nodes'][number]>('node', ['name', 'pip', 'offline']);
  return { nodes, own: (await get<Health>('/skein/v1/health')).node };
}

/** Loads the list of nodes in advance, because it is needed when this page's node no longer answers. */
export function useKnownNodes(): void {
  const allowed = may('node', 'read');
  const { data, reload } = useResource(`known nodes ${allowed}`, async () => (allowed ? loadNodes() : null), {
    every_ms: 60_000,
    timer_only: true,
  });
  useEffect(() => {
    known.value = data ?? null;
  }, [data]);
  // Reload when the address answers again, because another node may now hold the master IP.
  useEffect(() => (node_silent.value ? reload : undefined), [node_silent.value]);
}

export function SilentNode() {
  if (!node_silent.value) return null;
  const links = known.value ? nodeLinks(known.value, new URL(location.href)) : [];
  return (
    <div class="silent-node">
      <Notice tone="warn">
        <strong>The node at {location.host} does not answer.</strong> This page may be out of date.
        Reconnecting…
        {links.length > 0 && (
          <div>
            Open this page on another node:{' '}
            {links.map(({ name, url }, at) => (
              <Fragment key={name}>
                {at > 0 && ', '}
                <a href={url}>{name}</a>
              </Fragment>
            ))}
          </div>
        )}
      </Notice>
    </div>
  );
}
