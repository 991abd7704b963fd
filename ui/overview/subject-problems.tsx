/** The cluster's problems that name one instance or node. A user who may not read them sees none. */
import type { Health, Subject } from '../../src/node/services/health/health-types.ts';
import { get } from '../api/client.ts';
import { useResource } from '../api/resource.ts';
import { isMember, may } from '../api/session.ts';
import { Card } from '../components/page.tsx';
import { Notice } from '../components/states.tsx';
import { ProblemList } from './problems.tsx';

function OwnProblems({ type, name }: Subject) {
  const { data, error } = useResource('health', () => get<Health>('/skein/v1/health'), {
    on: ['instance', 'node'],
    every_ms: 10_000,
  });
  const own = data?.problems.filter(({ subject }) => subject.type === type && subject.name === name) ?? [];
  return (
    <>
      {error && <Notice tone="warn">The current problems are unknown: {error.message}</Notice>}
      {own.length > 0 && (
        <Card title="Needs attention" flush>
          <ProblemList problems={own} />
        </Card>
      )}
    </>
  );
}

export const SubjectProblems = (subject: Subject) =>
  may('cluster', 'read') || isMember('viewer') ? <OwnProblems {...subject} /> : null;
