/**
 * Tests that the reports and query fields which predict the effect of a node failure agree with each other.
 * They use the real placement code.
 */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Disk, Instance, Node } from '../../../config/model.ts';
import { redundancyIn } from '../../../ops/opcodes/verify/cluster-verify.ts';
import { createPlacementViewer } from '../../../ops/planning/placement-view.ts';
import { aDisk, aNode, anInstance, aReport, sceneState } from '../../../ops/testing/placement-state.ts';
import type { LiveNode } from '../../../ops/types.ts';
import type { FailoverAsk } from '../../../placement/allocate/failover-plans.ts';
import { makeReport } from '../../../placement/reports.ts';
import { runAtOnce } from '../../base/api/paced.ts';
import { verifyCluster } from '../../services/problems/verify-view.ts';
import { withPrediction } from './predicted-losses.ts';
import { predictTakeovers, protectionJudge } from './protection.ts';
import { forecastFailures, whatIfNodeFails } from './what-if.ts';

interface Scene {
  readonly count?: number;
  readonly nodes?: Readonly<Record<string, Partial<Node>>>;
  readonly reports?: Readonly<Record<string, Partial<LiveNode>>>;
  readonly instances?: readonly Instance[];
  readonly disks?: readonly Disk[];
}

/** Returns what each report predicts for a failure of n1. The last voter is the leader. */
async function predict({ count = 3, nodes: changes = {}, reports = {}, instances = [], disks = [] }: Scene) {
  const names = Array.from({ length: count }, (_, at) => `n${at + 1}`);
  const nodes = names.map((name, at) => aNode(name, { member: at + 1, ...changes[name] }));
  const state = sceneState({ nodes, instances, disks });
  const probes = { problems: [], checked: {} };
  const live = new Map(nodes.map(({ uuid, name }) => [uuid, aReport({ probes, ...reports[name] })]));
  const voters = count < 3 ? [1] : [1, 2, 3];
  const view = { state, live, voters, leader: voters.at(-1), wall_s: 0 };
  const placement = createPlacementViewer(state).view((uuid) => live.get(uuid), []);
  const place = async (asks: readonly FailoverAsk[]) => makeReport(placement, { type: 'failovers', asks });
  const whatIf = (node: Node) =>
    whatIfNodeFails(
      {
        ...view,
        place: async (only, last_resorts) => (await place([{ node: node.uuid, only, last_resorts }]))[0],
      },
      node,
    );
  const what_if = await whatIf(nodes[0]);
  const forecasts = await forecastFailures(view, nodes, place);
  const ask = { template: 'sharedfile', lost: [], losses: [{ nodes: 1 }], losses_only: true } as const;
  const capacity = withPrediction(view, makeReport(placement, { type: 'capacity', ...ask }), forecasts);
  const loss = capacity.losses.find(({ name }) => name === 'node n1');
  const down = what_if.stay_down.map(({ name }) => name).sort();
  assert.deepEqual(loss.homeless.map(({ name }) => name).sort(), down);
  assert.equal(loss.quorum_lost === undefined, what_if.quorum.survives);
  const { stranded, remarks } = redundancyIn(forecasts);
  const verify = [
    ...runAtOnce(
      verifyCluster(view, {
        scope: 'all',
        reports: nodes.map(({ uuid }) => ({ uuid, report: null, problem: '' })),
        stranded,
      }),
    ),
    ...remarks,
  ]
    .map(({ line }) => line)
    .filter(([, code]) => code === 'ENODEN1');
  assert.equal(
    verify.some((finding) => finding[3] === 'n1'),
    down.length > 0,
  );
  if (down.length > 0 || !what_if.quorum.survives) assert.deepEqual(capacity.borne, []);
  const judge = protectionJudge(view, await predictTakeovers(view, place));
  const own = instances.filter(({ owner }) => owner.node === 'u-n1');
  assert.deepEqual(
    own
      .filter((one) => judge(one) === 'protected')
      .map(({ name }) => name)
      .sort(),
    what_if.restarted.map(({ name }) => name).sort(),
  );
  const reasons = what_if.stay_down.map(({ reason }) => reason).join('\n');
  return {
    causes: own.map(judge),
    view,
    place,
    what_if,
    whatIf,
    nodes,
    down,
    reasons,
    borne: capacity.borne,
    verify: verify.join('\n'),
  };
}

const vm = anInstance('vm', 'n1');
const cutFrom = (name: string, changes = {}): Partial<LiveNode> => {
  const found = {
    id: `agent-port/${name}`,
    kind: 'path-failing',
    severity: 'critical',
    text: '',
    remedy: '',
  };
  return { probes: { checked: {}, problems: [{ ...found, peer: `u-${name}`, ...changes }] } };
};
const withParams = (name: string, node: string, hvparams: object) =>
  anInstance(name, node, { hypervisor: 'kvm', hvparams });
const mirrored = (nodes: readonly string[]): Disk => ({
  ...aDisk('a', 'vm', 64),
  dev_type: 'mirror',
  mirror: { nodes, in_sync: nodes, epoch: 1, since: 1 },
});

test('a healthy cluster survives', async () => {
  const { down, borne, verify } = await predict({ instances: [vm] });
  assert.deepEqual([down, borne, verify], [[], ['any one node'], '']);
});

test('a guest on local disks stays down in every report, but is no error', async () => {
  const { down, verify } = await predict({ instances: [{ ...vm, disk_template: 'file' }] });
  assert.deepEqual(down, ['vm']);
  assert.match(verify, /^NOTICE,[^\n]*vm; see skein ha what-if n1$/);
});

test('the quorum needs voters that are up and reach each other', async () => {
  for (const [scene, reason] of [
    [{ reports: { n2: cutFrom('n3') } }, 'n2 and n3 cannot reach each other'],
    [{ reports: { n2: { age_ms: 20_000 } } }, 'n2 is already down'],
    [{ nodes: { n2: { health: 'lost' } } }, 'n2 is already down'],
  ] as const) {
    const { what_if, down, verify } = await predict({ instances: [vm], ...scene });
    assert.deepEqual([what_if.quorum_reason, down], [reason, ['vm']]);
    assert.match(verify, new RegExp(`would lose its quorum if n1.* failed, because ${reason}`));
  }
  const bypassed = await predict({ instances: [vm], reports: { n2: cutFrom('n3', { is_bypassed: true }) } });
  assert.deepEqual(bypassed.down, []);
});

test('a guest stays down if the leader cannot reach its only target', async () => {
  const instances = [{ ...vm, disk_template: 'mirror', disks: ['d-a'] }];
  const scene = { count: 4, instances, disks: [mirrored(['u-n1', 'u-n4'])] };
  assert.match(
    (await predict({ ...scene, reports: { n4: cutFrom('n3') } })).reasons,
    /n4 has no connection to n3/,
  );
  assert.deepEqual((await predict({ ...scene, reports: { n4: cutFrom('n2') } })).down, []);
});

test('guests that claim the same port or device need a node each', async () => {
  for (const kvm_extra of ['-vnc :7', '-device vfio-pci,host=03:00.0']) {
    const [a, b, c] = ['a', 'b', 'c'].map((name) => withParams(name, 'n1', { kvm_extra }));
    const { what_if, down, verify } = await predict({ instances: [a, b, c] });
    assert.deepEqual([what_if.restarted.map(({ to }) => to).sort(), down], [['n2', 'n3'], ['c']]);
    assert.match(verify, /^ERROR,ENODEN1,node,n1,.* needs (TCP port 5907|PCI device 0000:03:00.0) there too/);
    const beside = await predict({ instances: [a, withParams('d', 'n2', { kvm_extra })] });
    assert.equal(beside.what_if.restarted[0].to, 'n3');
  }
});

test('a pinned guest and a guest with exclusive CPUs go only where the other leaves them a CPU', async () => {
  const on_n2 = { disk_template: 'mirror', disks: ['d-a'] };
  const disks = [mirrored(['u-n1', 'u-n2'])];
  const tags = ['skein:cpu:exclusive'];
  const guests = [{ uuid: 'i-db', memory_mib: 1024, assignment: { cpus: '2-3', numa_nodes: [0] } }];
  const pinned = (cpu_mask) => {
    const instances = [
      { ...withParams('vm', 'n1', { cpu_mask }), ...on_n2 },
      anInstance('db', 'n2', { tags }),
    ];
    return predict({ instances, disks, reports: { n2: { guests } } });
  };
  assert.match((await pinned('3')).reasons, /needs CPU 3, which db has exclusively/);
  assert.deepEqual((await pinned('0:2')).down, ['vm']);
  assert.deepEqual((await pinned('1-3')).down, []);
  const exclusive = (cpu_mask) => {
    const instances = [{ ...vm, ...on_n2, tags }, withParams('db', 'n2', { cpu_mask })];
    return predict({ instances, disks, reports: { n2: { cpus: 3 } } });
  };
  assert.deepEqual([(await exclusive('0:1:2')).down, (await exclusive('0-2')).down], [['vm'], []]);
});

test('guests share the free huge pages of their target', async () => {
  const pages = (free_mib: number) => ({ huge_pages: [{ paths: ['/dev/hugepages'], free_mib }] });
  const instances = ['a', 'b'].map((name) => ({
    ...withParams(name, 'n1', { mem_path: '/dev/hugepages' }),
    beparams: { maxmem: 512 },
  }));
  const { down, reasons } = await predict({ instances, reports: { n2: pages(600), n3: pages(0) } });
  assert.deepEqual(down, ['b']);
  assert.match(reasons, /n2: cannot start it: it needs 512 MiB of huge pages, but 88 MiB would be free/);
});

test('a cluster of two needs a witness, and its mirrored guests need the voter', async () => {
  const instances = [anInstance('vm', 'n2', { disk_template: 'mirror', disks: ['d-a'], guarded: false })];
  const { what_if, whatIf, nodes } = await predict({
    count: 2,
    instances,
    disks: [mirrored(['u-n2', 'u-n1'])],
  });
  assert.match(what_if.stalled[0].reason, /cannot write without its replica on n1/);
  assert.match((await whatIf(nodes[1])).stay_down[0].reason, /confirm-off n2.*add a witness/);
});

test('a single host has no other node', async () => {
  assert.equal((await predict({ count: 1, instances: [vm] })).reasons, 'the cluster has no other node');
});

test('the protection of a guest names the cause that has to be removed first', async () => {
  const repair = 'ganeti:watcher:autorepair';
  const in_sync = mirrored(['u-n1', 'u-n2']);
  const behind = { ...in_sync, mirror: { ...in_sync.mirror, in_sync: ['u-n1'] } };
  const mirror = { disk_template: 'mirror', disks: ['d-a'] };
  const full = { total_memory_mib: 64, free_memory_mib: 0 };
  const cases: readonly [string, Partial<Instance>, Scene?][] = [
    ['protected', {}],
    ['protected', mirror, { disks: [in_sync] }],
    ['replica', mirror, { disks: [behind] }],
    ['no-replica', { ...mirror, guarded: false }, { disks: [mirrored(['u-n1'])] }],
    ['replica', { ...mirror, guarded: false }, { disks: [behind] }],
    ['stopped', { admin_state: 'down' }],
    ['not-managed', { guarded: false }],
    ['local-disks', { disk_template: 'file' }],
    ['too-few-hosts', { disk_template: 'file' }, { count: 1 }],
    ['too-few-hosts', { guarded: false }, { count: 2 }],
    ['policy', { disk_template: 'file', tags: [`${repair}:migrate`] }],
    ['suspended', { tags: [`${repair}:suspend`] }],
    ['unsupported', { disk_template: 'file', hypervisor: 'xen-hvm' }],
    ['quorum', { disk_template: 'file' }, { nodes: { n2: { health: 'lost' } } }],
    ['capacity', {}, { reports: { n2: full, n3: full } }],
  ];
  for (const [cause, changes, scene] of cases)
    assert.deepEqual((await predict({ ...scene, instances: [{ ...vm, ...changes }] })).causes, [cause]);
});

test('a guest that the prediction has not placed from its node is not called protected', async () => {
  const { view, place } = await predict({ instances: [vm] });
  const judge = protectionJudge(view, await predictTakeovers(view, place));
  assert.equal(protectionJudge(view)(vm), 'unknown');
  assert.equal(judge(anInstance('new', 'n1')), 'unknown');
  assert.equal(judge(anInstance('vm', 'n2')), 'unknown');
});
