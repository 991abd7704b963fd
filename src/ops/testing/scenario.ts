/**
 * The type of a scenario, which is a job that resume.test.ts interrupts at every step, and the helpers that
 * several scenario files share.
 */
import type { OpInput } from '../../config/model.ts';
import { type FakeWorld, node_uuid } from './fake-world.ts';

export interface Scenario {
  readonly name: string;
  readonly op: OpInput;
  readonly nodes?: number;
  readonly prepare?: (world: FakeWorld) => void;
  /** Checked when the job ended as success. */
  readonly check: (world: FakeWorld) => void;
  /** The world is already inconsistent before the job, which is expected to repair that. */
  readonly mends?: true;
  /** The cluster and so the job are gone afterwards. */
  readonly ends_cluster?: true;
}

export const web = (world: FakeWorld) =>
  world.state.list('instances').find((instance) => instance.name === 'web');
export const runsOn = (world: FakeWorld) =>
  [...world.nodes].filter(([, node]) => node.guests.has('web')).map(([uuid]) => uuid);
export const withWeb =
  (options: Parameters<FakeWorld['addInstance']>[1] = {}) =>
  (world: FakeWorld) => {
    world.addInstance('web', options);
  };
export const loseNode1 = (world: FakeWorld) => {
  world.addInstance('web');
  world.evidence.set(node_uuid(1), { kind: 'horizon', text: 'silent for T' });
  world.nodes.get(node_uuid(1))!.guests.clear();
  // The disk is on shared storage.
  world.nodes.get(node_uuid(2))!.disks.add('disk-web');
};
export const giveUpNode1 = (world: FakeWorld) => {
  world.addInstance('web', { template: 'file' });
  world.evidence.set(node_uuid(1), { kind: 'word', text: 'burnt down' });
  world.nodes.get(node_uuid(1))!.guests.clear();
  const uuid = node_uuid(1);
  world.apply({ type: 'cluster-set', time: 1, changes: { ha: { autorepair: 'reinstall' } } });
  world.apply({ type: 'node-word', time: 1, uuid, vouch: { boot: 1, by: 'ann', text: 'burnt down' } });
  world.apply({ type: 'node-set', time: 1, uuid, changes: { offline: true } });
};
export const create: OpInput = {
  OP_ID: 'OP_INSTANCE_CREATE',
  instance_name: 'web',
  mode: 'create',
  disk_template: 'sharedfile',
  os_type: 'noop',
  disks: [{ size: 128 }, { size: '1g' }],
  nics: [{}],
  pnode: 'n2',
};

/** The stopped instance `web` on n1, which is dead. */
export function strandWeb(
  world: FakeWorld,
  template = 'sharedfile',
  kind: 'horizon' | 'power' = 'power',
): void {
  const uuid = node_uuid(1);
  world.addInstance('web', { template, up: false });
  if (template === 'sharedfile') for (const { disks } of world.nodes.values()) disks.add('disk-web');
  else world.nodes.get(uuid)!.disks.clear();
  world.evidence.set(uuid, { kind, text: 'gone' });
  world.apply({ type: 'node-health', time: 1, uuid, health: 'lost', reason: 'silent', if_boot: 1 });
}
