/**
 * A test fixture that calls a member which was just elected leader, and whose first Raft entry is not
 * committed yet.
 */
import { createState } from '../../../../config/store/state.ts';
import { createTestEnv, type TestEnv } from '../../../../runtime/testing/env.ts';
import { type Leadership, type LeadershipDeps, startLeadership } from '../../../start/leadership.ts';
import { unsupervised } from '../../../start/supervision/services.ts';
import { type LeaderMethodsDeps, serveLeaderMethods } from '../methods.ts';

export interface CalledLeader {
  readonly env: TestEnv;
  readonly status: { role: string };
  readonly leadership: Leadership;
  /** `answer` is the result of the call, or the code of its error. */
  readonly seen: { duties: object | null; answer: unknown };
}

export function callNewLeader(): CalledLeader {
  const env = createTestEnv();
  const status = { role: 'leader', established: false, term: 2, leader: 0 };
  const leadership = startLeadership({
    services: unsupervised,
    env,
    file: {},
    machine: { state: createState() },
    replica: { status: () => status, on: () => undefined },
    keeper: { onMasterDropped: () => undefined },
    drivers: {},
    event_hooks: {},
  } as unknown as LeadershipDeps);
  const handlers = new Map<string, (from: number, params: object) => Promise<unknown>>();
  const seen = { duties: null as object | null, answer: 'none yet' as unknown };
  serveLeaderMethods({
    name: 'n2',
    mesh: { handle: handlers.set.bind(handlers) },
    duties: () => seen.duties,
    takingOver: leadership.takingOver,
  } as unknown as LeaderMethodsDeps);
  handlers.get('lead.propose')!(3, { command: {} }).then(
    (value) => Object.assign(seen, { answer: value }),
    (error) => Object.assign(seen, { answer: error.code }),
  );
  return { env, status, leadership, seen };
}
