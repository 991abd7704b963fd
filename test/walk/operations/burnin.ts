/**
 * A burn-in among the walk's instances. The checks after the step show that it has left nothing, and touched
 * nothing else.
 */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { burnin_ready } from '../../../src/config/burnin/names.ts';
import { eventually } from '../cluster.ts';
import type { Operation, Walk } from '../walk.ts';
import { placement } from './choices.ts';

async function awaitLog({ cluster }: Walk, job: number, text: string): Promise<void> {
  await eventually(async () => {
    const { rows } = await cluster.call('query', { resource: 'job', names: [String(job)] });
    assert.ok(JSON.stringify(rows).includes(text), `job ${job} has not logged "${text}"`);
  });
}

export const burnin: readonly Operation[] = [
  {
    name: 'burn-in',
    weight: 0.5,
    opcodes: ['OP_CLUSTER_BURNIN'],
    async run(walk) {
      const { cluster, fault, site } = walk;
      walk.fault = null;
      await walk.allHealthy();
      const [run, where] = [randomUUID(), placement(walk)];
      const job = await cluster.submit({ OP_ID: 'OP_CLUSTER_BURNIN', run });
      await awaitLog(walk, job, burnin_ready);
      await cluster.must({
        OP_ID: 'OP_INSTANCE_CREATE',
        instance_name: 'test-guest',
        mode: 'create',
        skein_burnin: run,
        no_install: true,
        disks: [{ size: site.sizes[0] }],
        nics: [],
        beparams: { memory: 16 },
        ...where,
      });
      await cluster.call('job.cancel', { job });
      if (fault !== null) await walk.strike(fault);
      assert.equal((await cluster.call('job.watch', { job })).status, 'success');
      await walk.allHealthy();
      assert.ok(!walk.has('test-guest'), 'the burn-in has left its guest');
    },
  },
  {
    name: 'disconnect-busy-node',
    weight: 0.5,
    opcodes: ['OP_BURNIN_DISCONNECT'],
    async run(walk) {
      const node_name = walk.dice.pick(walk.view.instance.flatMap(({ pnode, snodes }) => [pnode, ...snodes]));
      const refusal = /has (a replica of )?instance|would lose its quorum/;
      await walk.job({ OP_ID: 'OP_BURNIN_DISCONNECT', run: randomUUID(), node_name }, { refusal });
    },
  },
];
