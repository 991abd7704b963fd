/**
 * Tests that every opcode is either used by the random walk (test/walk), or listed here with the reason why
 * not.
 */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { opcodes } from '../../src/ops/opcodes/registry.ts';
import { operations } from './operations/all.ts';

/** For each reason, the opcodes without their prefix `OP_`. */
const exemptions: Readonly<Record<string, string>> = {
  'It only reads.': `CLUSTER_CONFIG_QUERY CLUSTER_QUERY QUERY QUERY_FIELDS OS_DIAGNOSE EXT_STORAGE_DIAGNOSE TAGS_GET
    TAGS_SEARCH INSTANCE_CONSOLE INSTANCE_QUERY_DATA NODE_QUERY_STORAGE NODE_QUERYVOLS CLUSTER_VERIFY_DISKS GROUP_VERIFY_DISKS`,
  'The walk runs OP_CLUSTER_VERIFY, which includes these, after every step.':
    'CLUSTER_VERIFY CLUSTER_VERIFY_CONFIG CLUSTER_VERIFY_GROUP',
  'It changes settings, and touches no guest, disk or backup.': `CLUSTER_SET_PARAMS CLUSTER_RENAME CLUSTER_POST_INIT
    CLUSTER_REDIST_CONF CLUSTER_RENEW_CRYPTO CLUSTER_ACTIVATE_MASTER_IP CLUSTER_DEACTIVATE_MASTER_IP TAGS_SET TAGS_DEL
    GROUP_ADD GROUP_ASSIGN_NODES GROUP_REMOVE GROUP_RENAME GROUP_SET_PARAMS NODE_SET_PARAMS NODE_MODIFY_STORAGE
    NETWORK_ADD NETWORK_CONNECT NETWORK_DISCONNECT NETWORK_REMOVE NETWORK_RENAME NETWORK_SET_PARAMS
    BACKUP_TARGET_ADD BACKUP_TARGET_REMOVE POOL_SET_PARAMS
    BACKUP_SCHEDULE_ADD BACKUP_SCHEDULE_SET_PARAMS BACKUP_SCHEDULE_REMOVE`,
  'It is for debugging, or runs a program of the administrator.':
    'TEST_ALLOCATOR TEST_DELAY TEST_DUMMY TEST_JQUEUE TEST_OS_PARAMS HOOKS_RUN RESTRICTED_COMMAND',
  'To a guest it is a power cut, which the walk inflicts directly.':
    'NODE_POWERCYCLE NODE_FENCE_TEST OOB_COMMAND',
  'It changes the set of hosts or their version, which is fixed for a walk.':
    'NODE_ADD NODE_REMOVE CLUSTER_DESTROY CLUSTER_UPGRADE',
  'The jobs of the operations on sites submit it.':
    'REPLICA_SEND REPLICA_RECEIVE REPLICA_HANDOVER REPLICA_PROMOTE REPLICA_COPY REPLICA_VERIFY SITE_START',
  'It needs a second cluster or Ganeti.':
    'BACKUP_PREPARE BACKUP_TARGET_TAKE_OVER CLUSTER_IMPORT INSTANCE_TAKE_OVER INSTANCE_RELEASE',
  'It needs a host or a physical disk that is lost for good, and every host of the walk returns.':
    'INSTANCE_REMAKE POOL_MARK REPAIR_NODE_STORAGE',
};

const exempt = Object.values(exemptions).flatMap((list) => list.split(/\s+/).map((name) => `OP_${name}`));
const walked = new Set(operations.flatMap((operation) => operation.opcodes));

test('every opcode is either in the walk or exempt', () => {
  assert.deepEqual([...walked, ...exempt].sort(), [...opcodes.keys()].sort());
});

test('an opcode that the operations declare is also submitted by them', () => {
  const dir = join(import.meta.dirname, 'operations');
  const code = readdirSync(dir)
    .map((file) => readFileSync(join(dir, file), 'utf8').replaceAll(/opcodes: \[[^\]]*\]/g, ''))
    .join('');
  assert.deepEqual(
    [...walked].filter((id) => !code.includes(`'${id}'`)),
    [],
  );
});
