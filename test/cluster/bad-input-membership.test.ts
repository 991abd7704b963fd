/**
 * Tests mistyped commands for creating, joining and leaving a cluster, for transferring the leadership, for
 * consoles, and for injecting faults into a lab. The error must name the value and what was expected, and
 * suggest what to try. The clusters, the hosts and the lab's record must stay unchanged.
 */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { labDown } from '../../cli/lab/down.ts';
import { initParams, labUp } from '../../cli/lab/lab.ts';
import {
  createJoinToken,
  join_token_prefix,
  parseJoinToken,
} from '../../src/node/cluster/membership/join-token.ts';
import { ApiCallError } from '../../src/node/services/api/api-client.ts';
import { cleanUpOf, mustSucceed, withHookedLab } from './jobs-support.ts';
import { assertOutside, foundOn, joinVia, tokenUntil } from './leave-support.ts';
import { cli, cliOk, type Lab, leaderOf, othersThan, sameState, statusOf, waitUntil } from './support.ts';

interface Case {
  readonly args: readonly string[];
  readonly exit: number;
  readonly says: RegExp;
}
const refused = (exit: number, says: RegExp, ...args: readonly string[]): Case => ({ args, exit, says });
const init = (exit: number, says: RegExp, ...more: readonly string[]): Case =>
  refused(exit, says, 'cluster', 'init', 'new', '--primary-ip', '10.77.0.3', ...more);

describe('bad input: membership and lab', () => {
  // n1 and n2 are a cluster, n3 is in none, n4 is a cluster of its own.
  const cleaning = cleanUpOf(after);
  const members = ['n1', 'n2'];
  let lab: Lab;
  before(
    async () => {
      lab = await withHookedLab(cleaning, { nodes: 4, init: false });
      await foundOn(lab, 'n1');
      await joinVia(lab, 'n1', 'n2', 1);
      const own = lab.record.nodes.filter((node) => node.name === 'n4');
      const foreign = {
        ...initParams({ ...lab.record, nodes: own }),
        cluster_name: 'foreign',
        master_ip: '',
      };
      await lab.node('n4').call('cluster.init', foreign);
      // Issuing these certificates is the last change that a new cluster makes by itself. After that, its
      // state changes only on command.
      for (const { name, data_dir } of lab.nodes.filter(({ name }) => name !== 'n3'))
        await waitUntil(
          () => existsSync(join(data_dir, 'rapi', 'certificate.json')),
          `a certificate of ${name} for the remote API`,
        );
    },
    { timeout: 120_000 },
  );

  /**
   * Returns everything that must not change: each host's agent process, membership and state hash, and the
   * lab's own files.
   */
  async function looks(): Promise<readonly string[]> {
    const hosts = await Promise.all(
      lab.nodes.map(async (node) => {
        const status = await waitUntil(() => statusOf(lab, node.name), `${node.name} to answer`);
        const host = readFileSync(join(node.dir, 'host.json'), 'utf8');
        const [, hash = ''] = status.state_hash.split(':');
        return `${node.name} ${status.pid} ${status.in_cluster} ${status.member} ${hash} ${host}`;
      }),
    );
    const record = readFileSync(join(lab.dir, 'lab.json'));
    return [...hosts, `lab.json ${createHash('sha256').update(record).digest('hex')}`];
  }

  async function unchanged(on: string, cases: readonly Case[]): Promise<void> {
    // Earlier changes may not have reached every member yet.
    await sameState(lab, members);
    const before_all = await looks();
    for (const { args, exit, says } of cases) {
      const answer = await cli(lab, on, args);
      const text = `skein ${args.join(' ').slice(0, 200)} on ${on}: status ${answer.code}\n${answer.stderr}${answer.stdout}`;
      assert.equal(answer.code, exit, text);
      assert.match(answer.stderr, says, text);
      assert.doesNotMatch(answer.stderr, /^Try: *$|same command with --help/m, text);
      assert.doesNotMatch(answer.stderr, /^\s+at .*:\d+:\d+|undefined|\[object Object\]/m, text);
      assert.deepEqual(await looks(), before_all, text);
    }
  }

  test('cluster init on a host that is in no cluster', { timeout: 120_000 }, () =>
    unchanged('n3', [
      refused(2, /missing required argument 'cluster-name'/, 'cluster', 'init'),
      refused(
        2,
        /"" is not a valid host name|cluster_name/,
        'cluster',
        'init',
        '',
        '--primary-ip',
        '10.77.0.3',
      ),
      refused(2, /"a b" is not a valid host name/, 'cluster', 'init', 'a b', '--primary-ip', '10.77.0.3'),
      refused(
        2,
        /primary_ip "300\.1\.1\.1": expected an IP/,
        'cluster',
        'init',
        'new',
        '--primary-ip',
        '300.1.1.1',
      ),
      init(2, /"n_3" is not a valid host name/, '--node-name', 'N_3'),
      init(2, /master_ip "nowhere": expected an IP address/, '--master-ip', 'nowhere'),
      init(2, /--master-netmask: invalid number "x"/, '--master-netmask', 'x'),
      init(2, /master_netmask 33: expected .* 1 to 32/, '--master-ip', '10.0.0.9', '--master-netmask', '33'),
      init(2, /master_netdev "e h": expected the name/, '--master-ip', '10.0.0.9', '--master-netdev', 'e h'),
      init(2, /enabled_hypervisors: "xen" is not one of: kvm, fake/, '--enabled-hypervisors', 'xen'),
      init(2, /enabled_hypervisors is empty/, '--enabled-hypervisors', ','),
      init(2, /enabled_disk_templates: "tape" is not one of/, '--enabled-disk-templates', 'tape'),
      init(2, /file_storage_dir "here": expected an absolute path/, '--file-storage-dir', 'here'),
      init(2, /shared_file_storage_dir "\/a\/\.\.\/b"/, '--shared-file-storage-dir', '/a/../b'),
      init(2, /unknown HA parameter "nosuch": expected one of .*lease_ms/, '--ha', 'nosuch=1'),
      init(2, /HA parameter lease_ms is "long": expected an integer/, '--ha', 'lease_ms=long'),
      init(2, /HA parameter lease_ms is -5: expected an integer from 1/, '--ha', 'lease_ms=-5'),
      init(2, /-C: invalid number "0"/, '-C', '0'),
      refused(5, /this host is not in a cluster/, 'node', 'leave'),
      refused(5, /this host is not in a cluster/, 'node', 'leave', '--force'),
      refused(5, /this host is not in a cluster/, 'raft', 'transfer'),
      refused(5, /this host is not in a cluster/, 'cluster', 'destroy', '-f'),
    ]),
  );

  test('join with what is no token of this cluster, or a wrong name', { timeout: 180_000 }, async () => {
    const made = async (on: string) =>
      (JSON.parse(await cliOk(lab, on, ['--json', 'node', 'add'])) as { token: string }).token;
    const good = await made('n2');
    const foreign = parseJoinToken(await made('n4'), 0);
    const own = parseJoinToken(good, 0);
    const crossed = createJoinToken({
      ...foreign,
      secret: Buffer.from(foreign.secret, 'base64url'),
      peers: own.peers,
    }).text;
    const flipped = `${good.slice(0, -12)}${good.at(-12) === 'A' ? 'B' : 'A'}${good.slice(-11)}`;
    const used = await cli(lab, 'n3', ['join']);
    assert.equal(used.code, 2, used.stderr);
    await unchanged('n3', [
      refused(2, /invalid join token: it must begin with "skein-join-1:"/, 'join', 'hello'),
      refused(2, /truncated or damaged|is damaged|malformed/, 'join', join_token_prefix),
      refused(2, /truncated or damaged/, 'join', good.slice(0, -9)),
      refused(2, /truncated or damaged|is damaged/, 'join', flipped),
      refused(2, /the token expired at .* Create a new one/, 'join', tokenUntil(good, Date.now() - 1_000)),
      refused(1, /is not valid: it is wrong, revoked or from another cluster/, 'join', crossed),
      refused(2, /--timeout: invalid duration "soon"/, 'join', good, '--timeout', 'soon'),
      refused(2, /--timeout must be greater than 0/, 'join', good, '--timeout', '0'),
      refused(2, /"a b" is not a valid host name/, 'join', good, '--name', 'a b'),
      refused(2, /name/, 'join', good, '--name', ''),
      refused(2, /"x{20,}/, 'join', good, '--name', 'x'.repeat(254)),
      refused(1, /node n1 already exists/, 'join', good, '--name', 'n1'),
    ]);
    // None of these attempts has used up the token.
    await cliOk(lab, 'n3', ['join', good]);
    await cliOk(lab, 'n1', ['node', 'remove', '-f', 'n3']);
    await assertOutside(lab, 'n3', 'removed');
  });

  test('a host that is a member already', { timeout: 120_000 }, async () => {
    for (const name of members)
      await unchanged(name, [
        init(1, /is already a member of cluster lab/),
        refused(1, /is already a member of cluster lab/, 'join', 'whatever'),
        refused(
          1,
          new RegExp(`this host is still node ${name} of cluster lab\\nTry: skein node remove ${name}`),
          'node',
          'leave',
        ),
        refused(1, /node "nosuch" does not exist/, 'raft', 'transfer', 'nosuch'),
        refused(1, /node "" does not exist/, 'raft', 'transfer', ''),
      ]);
  });

  test('a transfer to the leader succeeds, and one to a non-voter fails', { timeout: 60_000 }, async () => {
    const leader = await leaderOf(lab, { among: members });
    const [other = ''] = members.filter((name) => name !== leader);
    for (const name of members) {
      assert.equal(await lab.node(name).call('raft.transfer', { to: leader }), null);
      await unchanged(name, [
        refused(1, new RegExp(`node ${other} is not a voter`), 'raft', 'transfer', other),
        refused(1, /no other voter/, 'raft', 'transfer'),
      ]);
      for (const to of [other, undefined])
        await assert.rejects(
          lab.node(name).call('raft.transfer', to === undefined ? {} : { to }),
          (error: Error) => error instanceof ApiCallError && error.code === 'refused',
        );
    }
  });

  test('the console of a guest that has none', { timeout: 60_000 }, async () => {
    const beparams = { maxmem: 64, minmem: 64 };
    const more = { mode: 'create', disk_template: 'diskless', disks: [], nics: [], beparams };
    await mustSucceed(lab, 'n1', [
      { OP_ID: 'OP_INSTANCE_CREATE', instance_name: 'runs', pnode: 'n2', os_type: 'noop', ...more },
      {
        OP_ID: 'OP_INSTANCE_CREATE',
        instance_name: 'idle',
        pnode: 'n2',
        start: false,
        os_type: 'noop',
        ...more,
      },
    ]);
    for (const name of members)
      await unchanged(name, [
        refused(
          1,
          /cannot open the console of runs on n2: .*\nTry: skein instance info runs/,
          'instance',
          'console',
          'runs',
        ),
        refused(
          1,
          /cannot open the console of runs on n2/,
          'instance',
          'console',
          'runs',
          '--follow',
          '--seconds',
          '5',
        ),
        refused(
          1,
          /cannot open the console of idle on n2: .*\nTry: skein instance startup idle/,
          'instance',
          'console',
          'idle',
        ),
        refused(2, /--seconds: invalid value "never"/, 'instance', 'console', 'runs', '--seconds', 'never'),
        refused(1, /instance "nosuch" does not exist/, 'instance', 'console', 'nosuch'),
      ]);
    for (const name of ['runs', 'idle']) await cliOk(lab, 'n1', ['instance', 'remove', '-f', name]);
  });

  test('skein lab: unknown hosts, numbers, words and directions', { timeout: 120_000 }, async () => {
    const on = (exit: number, says: RegExp, ...args: readonly string[]): Case =>
      refused(exit, says, 'lab', ...args, '--dir', lab.dir);
    const none = /has no node "n9"\nTry: one of n1, n2, n3, n4/;
    await unchanged('n1', [
      ...['cut', 'heal', 'freeze', 'thaw', 'logs'].map((verb) => on(1, none, verb, 'n9')),
      ...['on', 'off'].map((word) => on(1, none, 'power', 'n9', word)),
      on(2, /power: invalid value "of"\nTry: one of on, off/, 'power', 'n1', 'of'),
      on(2, /power: invalid value "OFF"/, 'power', 'n1', 'OFF'),
      on(2, /missing required argument/, 'power', 'n1'),
      on(2, /--one-way: invalid value "up"\nTry: one of in, out/, 'cut', 'n1', '--one-way', 'up'),
      on(2, /--lines: invalid number "many"/, 'logs', 'n1', '--lines', 'many'),
      refused(1, none, 'lab', 'exec', '--dir', lab.dir, 'n9', '--', 'true'),
      on(2, /--nodes: invalid number "three"/, 'up', '--nodes', 'three'),
      on(2, /--nodes: invalid number "0"/, 'up', '--nodes', '0'),
      on(2, /--lease: invalid value "short"/, 'up', '--lease', 'short'),
      on(2, /--hypervisor: invalid value "xen"/, 'up', '--hypervisor', 'xen'),
      on(1, /has 4 nodes, not 2/, 'up', '--nodes', '2'),
      refused(
        2,
        /--nodes 241: expected a number from 1 to 240/,
        'lab',
        'up',
        '--nodes',
        '241',
        '--dir',
        join(lab.dir, 'other'),
      ),
      refused(1, /is not empty and does not contain a lab/, 'lab', 'up', '--dir', join(lab.dir, 'n1')),
      refused(
        1,
        /there is no lab in .*\nTry: skein lab up/,
        'lab',
        'cut',
        'n1',
        '--dir',
        join(lab.dir, 'other'),
      ),
      refused(1, /there is no lab in/, 'lab', 'status', '--dir', join(lab.dir, 'other')),
      refused(2, /unknown command 'explode'/, 'lab', 'explode', 'n1'),
    ]);
    assert.deepEqual(othersThan(lab), ['n1', 'n2', 'n3', 'n4']);
  });
});

test('a lab without namespaces has no cable to cut', { timeout: 120_000 }, async (t) => {
  const scratch = mkdtempSync(join(tmpdir(), 'skb-'));
  const dir = join(scratch, 'l');
  t.after(async () => {
    await labDown({ dir });
    rmSync(scratch, { recursive: true, force: true });
  });
  const { lab } = await labUp({ dir, nodes: 1, init: false, namespaces: false, hypervisor: 'fake' });
  const pid = (await statusOf(lab, 'n1'))?.pid;
  for (const args of [
    ['cut', 'n1'],
    ['cut', 'n1', '--one-way', 'in'],
    ['heal', 'n1'],
  ]) {
    const answer = await cli(lab, 'n1', ['lab', ...args, '--dir', dir]);
    assert.equal(answer.code, 1, answer.stderr);
    assert.match(answer.stderr, /cut needs network namespaces, and this lab has none|heal needs/);
    assert.match(answer.stderr, /^Try: \S/m);
  }
  assert.equal((await statusOf(lab, 'n1'))?.pid, pid);
});
