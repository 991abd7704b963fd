/**
 * Shows notices about what the second site lacks for this instance. A user who may not read the cluster's
 * health gets none.
 */
import type { Health, ProblemKind } from '../../src/node/services/health/health-types.ts';
import { get } from '../api/client.ts';
import { useResource } from '../api/resource.ts';
import { Notice } from '../components/states.tsx';

const kinds: readonly ProblemKind[] = ['site-unprotected', 'security-group-missing'];

export function SiteNotices({ name }: { readonly name: string }) {
  const { data } = useResource('health', () => get<Health>('/skein/v1/health'), {
    on: ['instance'],
    every_ms: 10_000,
  });
  const own = data?.problems.filter(({ kind, subject }) => kinds.includes(kind) && subject.name === name);
  return (
    <>
      {own?.map(({ id, severity, text, next }) => (
        <Notice key={id} tone={severity === 'critical' ? 'bad' : 'warn'}>
          {text} {next}
        </Notice>
      ))}
    </>
  );
}
