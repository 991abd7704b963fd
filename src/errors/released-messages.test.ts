/**
 * Released agents, clients and Terraform providers match the wording of this release. Each row has a pattern
 * of such a release and a file that must still write a matching text. Do not change a pattern to make a row
 * pass.
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { releasedInfo } from './released-messages.ts';

/** Returns the string literals of a source file, with 1 in place of each value that is inserted. */
function textsIn(file) {
  const lines = readFileSync(new URL(`../${file}`, import.meta.url), 'utf8').split('\n');
  return lines
    .filter((line) => !/^\s*(\/\/|\/?\*)/.test(line))
    .flatMap((line) => [...line.replace(/\$\{[^}]*\}/g, '1').matchAll(/`([^`]*)`|'([^']*)'|"([^"]*)"/g)])
    .map((match) => match[1] ?? match[2] ?? match[3]);
}

/** The reason is the one that this release derives from the same text when a released peer sends it. */
const pinned = [
  // Agents match these texts of keepers, gates, other agents and other sites.
  ['keeper/process-table.ts', /after SIGKILL/, 'killed-but-blocked'],
  ['ops/opcodes/move/target-check.ts', /^node \S+ cannot take instance /, 'node-unsuitable'],
  ['node/local/admin/start-checks.ts', /disk template 1: /, 'storage-unavailable'],
  ['node/local/sites/link/service.ts', /there is no call/, 'unknown-method'],
  ['drivers/mirror/free-space.ts', /no room for "/, 'replica-unwritable'],
  ['drivers/mirror/free-space.ts', /cannot be written: /],
  ['drivers/mirror/gate/transmission-guard.ts', /the export answered error (\d+)/],
  ['gate/native/primary.c', /the export answered error %u/],
  ['drivers/storage/lvm/usage.ts', /(\d+) % full/, 'no-space'],
  ['node/cluster/lease/node-lease.ts', /this node is still catching up with the Raft log/],
  ['ops/engine/scheduler.ts', /job slot/],
  ['ops/engine/scheduler.ts', /\(job 1\)/],
  ['ops/engine/queue-rules.ts', /rate limit/],
  ['errors/released-messages.ts', /^1: 1$/],
  // The command line and the Terraform provider match these.
  ['node/base/api/api-server.ts', /^unknown method/, 'unknown-method'],
  ['config/projects/quota.ts', /^project (\S+) would exceed its quota/, 'quota-exceeded'],
  ['config/projects/lookup.ts', /^there is no project/, 'project-refuses'],
  ['config/instances/apply-instance.ts', /must be fenced before 1$/],
  ['ops/engine/node-step.ts', /its node was lost/, 'node-lost'],
  ['ops/opcodes/move/instance-failover.ts', /its node was lost/, 'node-lost'],
  ['config/copies/rule.ts', /its node was lost/, 'node-lost'],
  ['ops/opcodes/instance/instance-remove.ts', /is down, so nothing was removed/, 'node-lost'],
  ['ops/opcodes/instance/instance-remove.ts', /^the replicas of instance 1 on 1 1$/],
  ['ops/opcodes/instance/instance-remove.ts', /^are not removed yet/],
  ['ops/opcodes/instance/create/instance-multi-alloc.ts', /^instance \S+: /],
  ['ops/opcodes/disk/live-convert.ts', /\bmust be stopped\b/, 'instance-running'],
  ['ops/planning/policy-check.ts', / violates policy: /, 'policy-violated'],
  ['ops/planning/policy-check.ts', /^nic-count$/],
  ['ops/planning/pick-node.ts', / by policy: /],
  ['ops/params.ts', /^invalid 1 1: expected /],
  ['placement/allocate/evacuation-plan.ts', /cannot be relocated/],
  ['ops/opcodes/move/instance-migrate.ts', /; downtime 1/],
  // The command line chooses a runbook by these.
  ['node/cluster/leader/leader-client.ts', /no leader answered/, 'no-quorum'],
  ['consensus/replica/waits.ts', /no quorum confirmed/, 'no-quorum'],
  ['node/cluster/membership/address-check.ts', /has a copy of the data directory of node/, 'node-copied'],
  [
    'node/cluster/membership/address-check.ts',
    /primary IP \S+ is not an address of this host/,
    'address-missing',
  ],
  ['node/services/api/instance-why.ts', /if the primary replica is lost for good/, 'replica-kept'],
  ['config/nodes/apply-reinstall.ts', /no other host can take its place/, 'node-not-replaceable'],
  ['drivers/storage/file/image-lifecycle.ts', /not enough space/, 'no-space'],
  ['config/ha/good-replica.ts', /has the current data of/, 'replica-outdated'],
  ['node/services/problems/kinds/replicas/out-of-sync.ts', /is out of sync/, 'replica-out-of-sync'],
  ['node/services/problems/kinds/instances/down.ts', /should be running on node/, 'instance-down'],
  ['node/services/problems/kinds/instances/down.ts', /^Its node 1 is 1\.$/],
  // The web interface reads the progress of a rolling reboot in its log.
  ['ops/maintenance/reboots.ts', /^rebooting 1$/],
  ['ops/maintenance/reboots.ts', /^reboot 1 manually now$/],
  ['ops/opcodes/node/maintenance-run.ts', /^1 groups: 1$/],
  ['ops/opcodes/node/maintenance-run.ts', /^(finished|canceled in) 1/],
  ['ops/opcodes/node/maintenance-run.ts', /^group 1 /],
  // Every release reads these in stored records.
  ['ops/opcodes/site/standby/project-nics.ts', /^NIC \S+ is left out/],
  ['ops/opcodes/site/standby/claims.ts', /^it cannot keep the/],
  ['ops/opcodes/site/standby/nics.ts', /^it cannot keep the/],
  ['ops/opcodes/site/standby/settings.ts', /^it cannot keep the/],
  ['ops/opcodes/site/bring-to-point.ts', /^recovery point 1 cannot repair them$/],
  ['node/cluster/ha/evidence.ts', /^1 has rebooted /],
];

for (const [file, pattern, reason] of pinned)
  test(`${file} still writes ${pattern}`, () => {
    const texts = textsIn(file).filter((text) => pattern.test(text));
    assert.notEqual(texts.length, 0);
    if (reason)
      assert.ok(
        texts.some((text) => releasedInfo(text).reason === reason),
        texts.join('\n'),
      );
  });

test("an earlier release's insufficient_resources is classified as quota or capacity", () => {
  const code = 'insufficient_resources';
  assert.deepEqual(releasedInfo('project shop would exceed its quota of memory', code), {
    reason: 'quota-exceeded',
    fields: { project: 'shop' },
  });
  assert.deepEqual(
    releasedInfo('no suitable node: n1: needs 2 MiB of memory; n2: excluded by policy: x', code),
    {
      reason: 'no-capacity',
      fields: { shortages: ['memory', 'policy'] },
    },
  );
});
