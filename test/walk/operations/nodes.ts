/** Operations on nodes and groups that move the instances on them. */
import assert from 'node:assert/strict';
import { settle } from '../checks/settle.ts';
import { eventually } from '../cluster.ts';
import type { Operation, Walk } from '../walk.ts';
import { isLocal } from './choices.ts';

/** A node with instances, all of which can leave it. */
function busyNode(walk: Walk): string {
  const instances = walk.view.instance;
  const stuck = instances.filter(({ disk_template }) => isLocal(disk_template));
  return walk.dice.pick(instances.filter(({ pnode }) => !stuck.some((each) => each.pnode === pnode))).pnode;
}

const isDrained = ({ view }: Walk, node: string): boolean =>
  view.node.some(({ name, drained }) => name === node && drained);

async function undrain(walk: Walk, node_name: string): Promise<void> {
  const op = { OP_ID: 'OP_NODE_UNDRAIN', node_name, move_back: walk.dice.chance(0.5) };
  while (isDrained(walk, node_name)) if (!(await walk.job(op))) await walk.allHealthy();
}

export const nodes: readonly Operation[] = [
  {
    name: 'drain',
    weight: 2,
    opcodes: ['OP_NODE_EVACUATE', 'OP_NODE_UNDRAIN'],
    async run(walk) {
      const node_name = busyNode(walk);
      await walk.job({ OP_ID: 'OP_NODE_EVACUATE', node_name, mode: 'primary-only', skein_drain: true });
      await undrain(walk, node_name);
    },
  },
  {
    name: 'evacuate-secondaries',
    weight: 1,
    opcodes: ['OP_NODE_EVACUATE'],
    async run(walk) {
      const node_name = walk.dice.pick(walk.view.instance.flatMap(({ snodes }) => snodes));
      await walk.job({ OP_ID: 'OP_NODE_EVACUATE', node_name, mode: 'secondary-only' });
    },
  },
  {
    name: 'migrate-node',
    weight: 1,
    opcodes: ['OP_NODE_MIGRATE'],
    run: async (walk) => void (await walk.job({ OP_ID: 'OP_NODE_MIGRATE', node_name: busyNode(walk) })),
  },
  {
    name: 'balance',
    weight: 1,
    opcodes: ['OP_BALANCE_RUN'],
    async run(walk) {
      busyNode(walk);
      await walk.job({ OP_ID: 'OP_BALANCE_RUN', max_moves: 2, min_gain: 0 });
    },
  },
  {
    name: 'change-group',
    weight: 1,
    opcodes: ['OP_INSTANCE_CHANGE_GROUP', 'OP_GROUP_EVACUATE'],
    async run(walk) {
      const { cluster, dice, model, site, view } = walk;
      const taken = view.instance.flatMap(({ pnode, snodes }) => [pnode, ...snodes]);
      const node = dice.pick(site.nodes.filter((each) => !taken.includes(each)));
      const { name } = dice.pick(
        model.instances.filter((each) => walk.row(each).snodes.length + each.snapshots.length === 0),
      );
      await cluster.must({ OP_ID: 'OP_GROUP_ADD', group_name: 'other' });
      await cluster.must({ OP_ID: 'OP_GROUP_ASSIGN_NODES', group_name: 'other', nodes: [node] });
      await walk.job({ OP_ID: 'OP_INSTANCE_CHANGE_GROUP', instance_name: name, target_groups: ['other'] });
      await walk.job({ OP_ID: 'OP_GROUP_EVACUATE', group_name: 'other' });
      await cluster.must({ OP_ID: 'OP_GROUP_ASSIGN_NODES', group_name: 'default', nodes: [node] });
      await cluster.must({ OP_ID: 'OP_GROUP_REMOVE', group_name: 'other' });
    },
  },
  // The next two operations have low weights, because they wait until a rebooted host has been stable for a
  // while.
  {
    name: 'maintenance',
    weight: 0.2,
    opcodes: ['OP_MAINTENANCE_RUN'],
    async run(walk) {
      const node = walk.dice.pick(walk.site.can_reboot ? [busyNode(walk)] : []);
      // Run without a fault, because a maintenance would then wait for the administrator.
      walk.fault = null;
      await walk.allHealthy();
      await walk.job({ OP_ID: 'OP_MAINTENANCE_RUN', nodes: [node], shutdown_timeout: 0 });
    },
  },
  {
    name: 'shut-down-host',
    weight: 0.2,
    opcodes: ['OP_NODE_GO_DOWN'],
    async run(walk) {
      const node = walk.row(walk.dice.pick(walk.model.running)).pnode;
      walk.note(`OP_NODE_GO_DOWN ${node}`);
      await walk.cluster.must({ OP_ID: 'OP_NODE_GO_DOWN', node_name: node, shutdown_timeout: 0 });
      await walk.strike({ kind: 'power cut', victim: { node }, moment: 0 });
      // The node's guests return after six lease periods. There are two waits, so that each has its own
      // timeout.
      await walk.allHealthy();
      await eventually(async () => {
        walk.view = await settle(walk.cluster, { all_healthy: true });
        assert.ok(!isDrained(walk, node), `${node} stays drained after its return`);
      });
    },
  },
];
