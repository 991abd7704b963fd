/**
 * A test server that runs the remote API with sessions, on a real socket and a real state machine. The test
 * controls the leader, the clock and the guests.
 */

import type { TestContext } from 'node:test';
import { expandPresets } from '../../../../config/access/api-token.ts';
import type { Command } from '../../../../config/commands.ts';
import { accept, apply, init, instanceAdd, stateWith } from '../../../../config/testing/fixtures.ts';
import type { FlowStream } from '../../../../mesh/flow.ts';
import { createTestEnv } from '../../../../runtime/testing/env.ts';
import type { InstanceConsoles } from '../../../base/api/api-data.ts';
import { ApiFailure, type ApiHandler } from '../../../base/api/api-server.ts';
import { AnswerTooLarge } from '../../../base/api/request-scheduler.ts';
import { LoginLimits } from '../../access/login-limits.ts';
import { Sessions } from '../../access/sessions.ts';
import { parseUsers } from '../../access/users.ts';
import type { ApiMethods } from '../../api/api-types.ts';
import type { AuditEvent } from '../../audit/record.ts';
import { createClusterApi } from '../cluster-api.ts';
import { startRapiServer } from '../server.ts';
import { Browser } from './browser.ts';

export const password = 'correct horse';
/**
 * The hash of `password`. It was generated with Python's hashlib.scrypt, with settings that make it very fast
 * to check.
 */
const password_hash = 'scrypt$4$8$1$c2FsdA$6RkQHNQ6zELzESTzJo0wnZlVAV456dXFIFwb9N3o9WU';

export async function sessionServer(t: TestContext, openConsole?: () => Promise<FlowStream>) {
  const env = createTestEnv();
  const state = stateWith(init, instanceAdd('web.shop'), instanceAdd('db.bank'));
  const world = {
    has_leader: true,
    users_file: 'writer pw write\nreader pw read',
    proposed: 0,
    audited: [] as AuditEvent[],
    submitted: [] as ApiMethods['submit']['params']['jobs'][number][],
    guest: { running: true, missing: { serial: null, vnc: null, spice: 'no SPICE' }, spice: null } as Omit<
      InstanceConsoles,
      'name' | 'uuid'
    >,
  };
  const watchers = new Set<() => void>();
  const needLeader = () => {
    if (!world.has_leader) throw new ApiFailure('no-quorum', 'no leader answered');
  };
  async function propose(command: Command): Promise<void> {
    needLeader();
    world.proposed += 1;
    const result = apply(state, command);
    if (!result.ok) throw Object.assign(new Error(result.error.message), result.error);
    for (const watcher of [...watchers]) watcher();
  }
  const methods = new Map<string, ApiHandler>([
    [
      'submit',
      async (params) => ({
        jobs: [world.submitted.push(...(params as ApiMethods['submit']['params']).jobs)],
      }),
    ],
    ['config.get', () => Promise.reject(new AnswerTooLarge(1 << 20))],
    ['events', (_params, { signal }) => new Promise((resolve) => signal.addEventListener('abort', resolve))],
    [
      'instance.consoles',
      async ({ instance }) => {
        const found = state
          .list('instances')
          .find(({ name, uuid }) => name === instance || uuid === instance);
        if (!found) throw new ApiFailure('not-found', 'no such instance');
        return { name: found.name, uuid: found.uuid, ...world.guest };
      },
    ],
  ]);
  const limits = new LoginLimits();
  const users = async () => parseUsers(world.users_file).users;
  const sessions = new Sessions({
    env,
    state,
    users,
    propose,
    seal: async (text) => `sealed ${text}`,
    unseal: (sealed) => sealed.slice('sealed '.length),
    noteLogin: async (event) => limits.note(event, env.now_ms()),
    async read(stale_ok) {
      if (!stale_ok) needLeader();
      return { state, stale_ms: world.has_leader ? null : 7 };
    },
  });
  const server = await startRapiServer({ host: '127.0.0.1', port: 0 }, null, {
    env,
    users,
    sessions,
    require_authentication: false,
    ...(openConsole && { openConsole }),
    cluster: createClusterApi(methods, '0', env),
    audit: async (event) => void world.audited.push(event),
    state: async () => (await sessions.deps.read(false)).state,
    onApplied(watcher) {
      watchers.add(watcher);
      return () => void watchers.delete(watcher);
    },
  });
  t.after(() => server.close());
  const browser = () => new Browser(`http://127.0.0.1:${server.port}`);
  /** Adds a user and logs in. */
  async function user(name: string, ...rights: string[]): Promise<Browser> {
    const added = { name, uuid: env.uuid(), password_hash, rights: expandPresets(rights), totp: null };
    accept(state, { type: 'user-add', time: 1, user: added });
    const own = browser();
    await own.logIn(name, password);
    return own;
  }
  return { env, state, world, propose, browser, user };
}
