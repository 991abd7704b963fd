/** The requests of each administrative action reach the same methods as the commands that it shows. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { runCli, startFakeAgent } from '../../cli/testing/fake-agent.ts';
import type { ClusterApi } from '../../src/node/services/rapi/cluster-api.ts';
import type { RapiRequest } from '../../src/node/services/rapi/request.ts';
import { route } from '../../src/node/services/rapi/resources.ts';
import type { Action, ApiRequest } from '../../ui/actions/action.ts';
import { addNode, revokeJoinToken } from '../../ui/nodes/join-actions.ts';
import { addRealm, changeRealm, removeRealm, setGroupRights } from '../../ui/realms/actions.ts';
import {
  addProjectToken,
  addToken,
  addUser,
  changeUser,
  removeUser,
  revokeToken,
} from '../../ui/settings/access-actions.ts';
import { addTarget, removeTarget, targetForm } from '../../ui/settings/alert-actions.ts';
import { argumentsInShell } from './equivalence.ts';

const secret = 'https://chat.example.org/secret';
const result = { token: 'token', id: 'id', expires: 1 };
const mail = {
  type: 'mail',
  host: '::1',
  from: 'a@example.org',
  to: 'b@example.org, c@example.org',
  user: 'a',
};
const actions: readonly Action[] = [
  addUser('bob', secret, ['instance:*:*.shop']),
  changeUser('bob', { rights: ['operator'] }),
  changeUser('bob', { password: secret }),
  changeUser('bob', { totp: false }),
  removeUser('bob'),
  addToken('ci', ['admin'], 30),
  addToken('ci', ['*:read'], null),
  addProjectToken('ci', 'shop', 'operator', 30),
  revokeToken('ci'),
  addUser('bob', secret, []),
  changeUser('bob', { rights: [] }),
  addRealm('corp', { settings: { issuer: 'https://id.example.org', client_id: 'skein' }, secret }),
  changeRealm('corp', { settings: { prompt: '' }, ca: '', valid_s: 60 }),
  setGroupRights('corp', 'web team', [], ['operator']),
  setGroupRights('corp', 'web team', ['*:read'], []),
  removeRealm('corp'),
  addNode('n4', 24, { group: 'rack2', master_capable: false, vm_capable: true }),
  revokeJoinToken('id'),
  addTarget({ ...targetForm(), name: 'chat', type: 'ntfy', url: secret }),
  addTarget({ ...targetForm(), ...mail, name: 'mail', password: secret }),
  removeTarget('chat'),
];

const agent = await startFakeAgent();
after(() => agent.close());
const secret_file = join(agent.dir, 'secret');
writeFileSync(secret_file, secret);

async function callOf({ method, url, body }: ApiRequest): Promise<{ method: string; params: object }> {
  const { resource, params: path } = route(method, url);
  let called = '';
  async function call(method: string, params: object): Promise<object> {
    called = JSON.stringify({ method, params });
    return result;
  }
  const access = { caller: { rights: ['*:*'] }, setHeader: () => undefined };
  await resource.answer({ path, body, access } as unknown as RapiRequest, { call } as unknown as ClusterApi);
  return JSON.parse(called);
}

for (const {
  commands: [command = []],
  requests = [],
} of actions)
  test(`skein ${command.join(' ')}`, async () => {
    assert.ok(!command.join(' ').includes(secret));
    const expected = await callOf(requests[0]!);
    agent.requests.length = 0;
    agent.handle(expected.method, () => result);
    const args = argumentsInShell(command).map((word) => (word.endsWith('.txt') ? secret_file : word));
    const { status, err } = await runCli(agent.socket, args, { input: `${secret}\n` });
    assert.equal(status, 0, err);
    assert.deepEqual(
      agent.requests.find(({ method }) => method === expected.method),
      expected,
    );
  });
