/**
 * Tests a join request from a host that is already a node: which answer it gets, and that no Raft member
 * number is given out twice. A `life` is an ID that an agent keeps until it starts as a member.
 */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { State } from '../api.ts';
import type { Command } from '../commands.ts';
import {
  accept,
  instanceAdd,
  nodeJoin,
  now,
  refuses,
  running,
  stateWith,
  step,
  three_nodes,
  tokenAdd,
} from '../testing/fixtures.ts';

type NodeJoin = Extract<Command, { type: 'node-join' }>;

const time = now + 100;

/** Node 4 has joined with the token t4 and the life `life-1`. The tokens t5 and t6 are for later attempts. */
const half_in: readonly Command[] = [
  ...three_nodes,
  tokenAdd('t4'),
  { ...nodeJoin(4, 't4'), life: 'life-1' },
  tokenAdd('t5'),
  tokenAdd('t6'),
];

/** Returns another join request from the host of node 4. */
const again = (token: string, life: string, changes: Partial<NodeJoin> = {}): NodeJoin => ({
  ...nodeJoin(4, token),
  time,
  uuid: `node-4-${token}-${life}`,
  life,
  ...changes,
});

const lost = (uuid: string, if_boot = 1): Command => ({
  type: 'node-health',
  time,
  uuid,
  health: 'lost',
  reason: 'silent',
  if_boot,
});

const numbers = (state: State) => state.list('nodes').map(({ name, member }) => `${name} ${member}`);

describe('a host that repeats its join request without having lost its state', () => {
  it('the same token gets the same answer, even after it has expired', () => {
    const state = stateWith(...half_in);
    const before = state.hash();
    const same = { uuid: 'node-4', member: 4 };
    assert.deepEqual(accept(state, again('t4', 'life-1')), same);
    assert.deepEqual(accept(state, again('t4', 'life-1', { time: now + 10_000 })), same);
    assert.equal(state.hash(), before);
  });

  it('another token is refused until the node is lost, and then replaces it with a new node', () => {
    const state = stateWith(...half_in);
    accept(state, { ...tokenAdd('t7'), vm_capable: false } as Command);
    refuses(
      state,
      again('t7', 'life-1'),
      'in-use',
      /node node4 is not known to be down .*26 s.* or retry now with the token that it joined with$/,
    );
    accept(state, lost('node-4'));
    const anew = { uuid: 'node-4-t7-life-1', member: 5 };
    assert.deepEqual(accept(state, again('t7', 'life-1')), anew);
    assert.equal(state.get('nodes', 'node-4'), undefined);
    assert.equal(state.get('nodes', anew.uuid)?.vm_capable, false);
    assert.equal(state.get('tokens', 't7')?.used_by, 'peer-4');
    for (const token of ['t4', 't7'])
      assert.deepEqual(accept(state, again(token, 'life-1', { uuid: `late-${token}` })), anew);
    assert.deepEqual(numbers(state), ['node1 1', 'node2 2', 'node3 3', 'node4 5']);
  });

  it('a late request with an abandoned token does not replace the node', () => {
    // The agent sent a request with t5, got no answer, and then joined with t6. The first request arrives
    // late.
    const state = stateWith(...three_nodes, tokenAdd('t5'), tokenAdd('t6'), again('t6', 'life-1'));
    refuses(state, again('t5', 'life-1', { uuid: 'late' }), 'in-use', /not known to be down/);
  });
});

describe('a host that rejoins after it has lost its state, and may have voted', () => {
  it('the host rejoins as a new node that replaces the former one, once that is lost', () => {
    const state = stateWith(
      ...half_in,
      { type: 'tags', time, kind: 'node', uuid: 'node-4', add: ['rack:a'], remove: [] },
      {
        type: 'node-set',
        time,
        uuid: 'node-4',
        changes: { offline: true, ndparams: { oob_program: '/x' } },
      },
      { type: 'node-boot', time, uuid: 'node-4', boot: 7 },
    );
    refuses(
      state,
      again('t5', 'life-2'),
      'in-use',
      /node node4 is not known to be down \(its health is member\).*26 s.*skein node remove node4$/,
    );
    accept(state, lost('node-4', 7));
    const asked = again('t5', 'life-2', { primary_ip: '192.0.2.99', addresses: ['/ip4/192.0.2.99'] });
    assert.deepEqual(accept(state, asked), { uuid: asked.uuid, member: 5 });
    const node = state.get('nodes', asked.uuid)!;
    assert.deepEqual(
      [node.name, node.tags, node.ndparams, node.offline, node.master_candidate, node.health, node.boot],
      ['node4', ['rack:a'], { oob_program: '/x' }, false, true, 'member', 1],
    );
    assert.deepEqual([node.primary_ip, node.secondary_ip, node.serial_no], ['192.0.2.99', '192.0.2.99', 1]);
    assert.deepEqual(numbers(state), ['node1 1', 'node2 2', 'node3 3', 'node4 5']);
    // The same entry is applied again, as may happen when the leader dies in between.
    const before = state.hash();
    assert.deepEqual(accept(state, asked), { uuid: asked.uuid, member: 5 });
    assert.equal(state.hash(), before);
    // A late request from the agent's previous life is refused.
    refuses(state, again('t6', 'life-1'), 'in-use', /not known to be down/);
  });

  it('the host can reuse its token until that expires, and gets a new member ID', () => {
    const state = stateWith(...half_in);
    refuses(state, again('t4', 'life-2'), 'in-use', /not known to be down/);
    accept(state, lost('node-4'));
    refuses(state, again('t4', 'life-2', { time: now + 600 }), 'denied', /t4 has expired/);
    assert.deepEqual(accept(state, again('t4', 'life-2')), { uuid: 'node-4-t4-life-2', member: 5 });
    accept(state, { type: 'node-remove', time, uuid: 'node-4-t4-life-2' });
    refuses(state, again('t4', 'life-3'), 'denied', /since been removed/);
  });

  it('the host can rejoin even if its node was recorded without a life ID', () => {
    const state = stateWith(...half_in, lost('node-3'));
    assert.deepEqual(accept(state, { ...nodeJoin(3, 't5'), time, uuid: 'node-3-anew', life: 'life-1' }), {
      uuid: 'node-3-anew',
      member: 5,
    });
  });

  it('from level 7, the new node keeps the backup target, but not the status of its backups', () => {
    const target = { name: 'vault', kind: 'local', location: '/a', node: 'node-4', timeout_s: 1 } as const;
    const web = instanceAdd('web1', 'diskless');
    const success = { time, job: 1, id: 'first', kind: 'full', size_bytes: 1 } as const;
    for (const [feature_level, node, statuses] of [
      [6, 'node-4', 1],
      [7, 'node-4-t5-life-2', 0],
    ] as const) {
      const state = stateWith(
        ...half_in,
        { type: 'cluster-set', time, changes: { feature_level } },
        web,
        { type: 'backup-target-add', time, target },
        { type: 'backup-succeeded', time, instance: web.instance.uuid, target: 'vault', success },
        lost('node-4'),
        again('t5', 'life-2'),
      );
      assert.deepEqual(
        [state.get('backup_targets', 'vault')!.node, state.count('backup_status')],
        [node, statuses],
      );
    }
  });

  it('the host cannot rejoin while its node owns an instance or is used by a job', () => {
    const owned = instanceAdd('web1', 'diskless', { primary_node: 'node-4' });
    refuses(
      stateWith(...half_in, owned, lost('node-4')),
      again('t5', 'life-2'),
      'in-use',
      /node node4 cannot rejoin .* instance web1.*skein instance failover web1/,
    );
    const [submitted, started, begun] = running as readonly [Command, Command, Command];
    const locks = [{ name: 'node/node-4', exclusive: false }];
    const locked = stateWith(...half_in, submitted, { ...started, locks } as Command, lost('node-4'));
    refuses(locked, again('t5', 'life-2'), 'in-use', /node node4 is locked by job 1.*job watch 1/);
    accept(locked, { type: 'cluster-recover', time, generation: 2, node: 'node-1', words: [] });
    refuses(
      locked,
      again('t5', 'life-2'),
      'in-use',
      /job 1: the job waits for that node.*recover --off node4/,
    );
    accept(locked, { type: 'job-end', time, job: 1, status: 'error' });
    assert.deepEqual(accept(locked, again('t5', 'life-2')), { uuid: 'node-4-t5-life-2', member: 5 });
    const stepping = stateWith(...half_in, submitted, started, begun, lost('node-4'), {
      type: 'step-begin',
      time,
      step: step(1, 0, { node: 'node-4' }),
    });
    refuses(stepping, again('t5', 'life-2'), 'in-use', /node node4 is in use by job 1/);
  });

  it('the last master candidate cannot rejoin with a token that is not master-capable', () => {
    const set = (uuid: string, changes: object): Command =>
      ({ type: 'node-set', time, uuid, changes }) as Command;
    const others = ['node-1', 'node-2', 'node-3'].map((uuid) => set(uuid, { master_candidate: false }));
    const state = stateWith(...half_in, ...others, lost('node-4'));
    accept(state, { ...tokenAdd('t7'), master_capable: false } as Command);
    refuses(state, again('t7', 'life-2'), 'in-use', /node4 is the last master candidate/);
    accept(state, again('t5', 'life-2'));
  });

  it('after a cluster recovery, a host that rejoins is no longer listed as unseen', () => {
    const state = stateWith(...half_in, {
      type: 'cluster-recover',
      time,
      generation: 2,
      node: 'node-1',
      words: [],
    });
    accept(state, again('t5', 'life-2'));
    assert.deepEqual(
      state.get('meta', 'meta')?.recovery?.unseen.map(({ node }) => node),
      ['node-2', 'node-3'],
    );
  });
});

describe('join requests that are still refused', () => {
  it('a request is refused if its name, address or UUID is taken, or its token is not valid', () => {
    const state = stateWith(...half_in, lost('node-4'));
    const refused: readonly (readonly [Partial<NodeJoin>, string, RegExp])[] = [
      [{ peer_id: 'peer-9' }, 'exists', /node node4 already exists.*skein node remove node4$/],
      [
        { name: 'node9' },
        'exists',
        /this host is already a member, as node node4; use skein join --name node4/,
      ],
      [{ name: 'node3' }, 'exists', /node node3 already exists/],
      [{ primary_ip: '192.0.2.13' }, 'exists', /the address 192\.0\.2\.13 is already used by node node3/],
      [{ uuid: 'node-4' }, 'exists', /the UUID node-4 is already used/],
      [{ secret_hash: 'cd'.repeat(32) }, 'denied', /t5 is not valid/],
      [{ time: now + 600 }, 'denied', /t5 has expired/],
      [{ life: 'no life' }, 'invalid', /life: "no life" is not a valid ID/],
    ];
    for (const [changes, code, message] of refused)
      refuses(state, again('t5', 'life-2', changes), code, message);
  });

  it('an old Raft log entry without a life ID cannot replace a node', () => {
    const state = stateWith(...half_in, lost('node-4'));
    const { life: _, ...early } = again('t5', 'life-2');
    refuses(state, early, 'exists', /node node4 already exists/);
    assert.deepEqual(accept(state, { ...early, token: 't4' }), { uuid: 'node-4', member: 4 });
  });
});
