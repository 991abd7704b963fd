/** Runs all checks that must pass after each step of the random walk. */
import assert from 'node:assert/strict';
import type { Finding } from '../../../src/ops/opcodes/verify/finding.ts';
import { eventually } from '../cluster.ts';
import type { Walk } from '../walk.ts';
import { checkBackups } from './backups.ts';
import { checkStoredCopies } from './copies.ts';
import { checkDetached, checkInstance } from './disks.ts';
import { checkLastCopies } from './last-copy.ts';
import { checkInventory, checkLeftovers } from './leftovers.ts';
import { checkMachines } from './machine.ts';
import { settle } from './settle.ts';

/**
 * Nodes clean up and report in the background, so the checks of those things get this long to pass. Checks of
 * data must pass at once.
 */
const tidying_ms = 90_000;

/**
 * Findings of `cluster verify` that are tolerated. The walk continues while a lost host is still recovering,
 * and one lab has only two hosts.
 */
const expected_findings = [/^is returning:/, /^fewer than three nodes can vote/];
/** The walk's faults interrupt backups and transfers between sites, and it cannot free the machine's disk. */
const expected_codes = ['EBACKUP', 'ESITE', 'EPOOLSPACE'];

async function checkVerify({ cluster, model }: Walk): Promise<void> {
  const [, findings] = (await cluster.must({
    OP_ID: 'OP_CLUSTER_VERIFY',
    skip_checks: ['nplusone_mem'],
  })) as [boolean, readonly Finding[]];
  const unexpected = findings.filter(
    ([, code, , name, text]) =>
      !expected_codes.includes(code) &&
      !expected_findings.some((expected) => expected.test(text)) &&
      !(model.named(name)?.was_converted_live && text.startsWith('is not HA-managed')),
  );
  assert.deepEqual(unexpected, [], 'the findings of cluster verify');
}

export async function checkAll(walk: Walk): Promise<void> {
  await checkLastCopies(walk, walk.model.instances);
  if (walk.view.instance.some(({ snodes, mirror }) => snodes.length > 0 && mirror !== 'in sync'))
    walk.view = await settle(walk.cluster, { all_in_sync: true });
  checkInventory(walk);
  let is_first = true;
  const volumes = await eventually(async () => {
    if (!is_first) walk.view = await settle(walk.cluster, { all_in_sync: true });
    is_first = false;
    return checkLeftovers(walk);
  }, tidying_ms);
  await checkMachines(walk);
  await Promise.all([
    ...walk.model.instances.map((instance) => checkInstance(walk, instance, volumes)),
    checkDetached(walk, volumes),
    checkStoredCopies(walk, volumes),
    checkBackups(walk),
    eventually(() => checkVerify(walk), tidying_ms),
  ]);
}
