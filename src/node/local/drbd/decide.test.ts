import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { ReplicationStatus } from '../../../drivers/storage/replication.ts';
import { decide, type ReplicaRecord, type ReplicaView } from './decide.ts';

type Changes = Partial<ReplicaRecord & ReplicationStatus & Omit<ReplicaView, 'record'>>;

const plain_link = { two_primaries: false, discard_local: false, discard_peer: false };
const two_primaries = { ...plain_link, two_primaries: true };

/**
 * Returns the next step for a healthy primary with these changes. For `connect`, the connection's options
 * follow.
 */
function stepFor(changes: Changes): string {
  const step = decide({
    record: {
      part: 'owner',
      migrating: false,
      in_sync: true,
      peer: 'in-sync',
      owner_failed: false,
      ...changes,
    },
    status: {
      role: 'primary',
      data: 'up-to-date',
      connection: 'connected',
      peer_role: 'secondary',
      peer_data: 'up-to-date',
      frozen: false,
      out_of_sync_bytes: 0,
      ...changes,
    },
    is_missing: false,
    may_record_sync: true,
    is_current: true,
    configured: true,
    knows_peer: true,
    is_fencing_off: false,
    link: plain_link,
    wanted: null,
    ...changes,
  });
  const options = step.kind === 'connect' ? Object.entries(step.link).filter(([, on]) => on) : [];
  return [step.kind, ...options.map(([name]) => name)].join(' ');
}

const cut = { connection: 'connecting', peer_role: null, peer_data: null } as const;
const apart = { ...cut, connection: 'standalone' } as const;
const idle = { role: 'secondary' } as const;
const alone = { peer: 'out-of-sync' } as const;
const unfenced = { ...alone, is_fencing_off: true } as const;
const secondary = { part: 'secondary', role: 'secondary', peer_role: 'primary' } as const;
const deposed = { part: 'secondary', in_sync: false } as const;
const target = { ...secondary, part: 'target', migrating: true, wanted: 'migration' } as const;
const both = { role: 'primary', peer_role: 'primary', link: two_primaries } as const;

const cases: readonly (readonly [string, Changes, string])[] = [
  ['a healthy owner', {}, 'done'],
  ['a device that is down', { status: null }, 'up'],
  ['changed parameters', { configured: false }, 'up'],
  ['a new disk', { ...idle, ...alone, data: 'inconsistent', peer_data: 'inconsistent' }, 'initialize'],

  ['frozen writes', { ...cut, frozen: true }, 'resume-alone'],
  ['frozen writes although the log says alone', { ...cut, ...alone, frozen: true }, 'resume-alone'],
  ['a loss that froze nothing', cut, 'record-alone'],
  ['a peer that has detached', { peer_data: 'detached' }, 'record-alone'],
  [
    'a peer that is being overwritten',
    { connection: 'sync-source', peer_data: 'inconsistent' },
    'record-alone',
  ],
  ['a stopped instance keeps its unreachable secondary', { ...cut, ...idle }, 'done'],
  ['the owner overwrites a peer that is out of sync', { ...apart, ...alone }, 'connect discard_peer'],
  ['a resync', { ...alone, connection: 'sync-source', peer_data: 'inconsistent' }, 'done'],
  ['the end of a resync', alone, 'record-in-sync'],
  ['a peer that is still primary is not in sync', { ...alone, ...idle, peer_role: 'primary' }, 'done'],
  ['a connection to a replaced replica', { ...alone, knows_peer: false }, 'leave-peer'],
  [
    'a stopped instance disconnects from a replaced replica',
    { ...alone, ...idle, knows_peer: false },
    'disconnect',
  ],
  ['the owner leaves a replica that was removed', { peer: 'none' }, 'leave-peer'],
  ['the owner leaves a peer whose volume has failed', { ...alone, peer_data: 'detached' }, 'leave-peer'],
  [
    'the owner also leaves a failed peer during a migration',
    { ...alone, migrating: true, peer_data: 'detached' },
    'leave-peer',
  ],
  [
    'the owner leaves a replaced peer that may still connect',
    { ...alone, ...cut, peer: 'none' },
    'leave-peer',
  ],
  [
    'the owner only disconnects if the log would not let it write alone',
    { ...alone, ...cut, knows_peer: false, refuses_alone: true },
    'disconnect',
  ],
  [
    'an owner that may not write alone keeps its old addresses',
    { knows_peer: false, refuses_alone: true },
    'done',
  ],
  ['its secondary keeps them too', { ...secondary, knows_peer: false, refuses_alone: true }, 'done'],
  ['it need not leave a failed peer while fencing is off', { ...unfenced, peer_data: 'detached' }, 'done'],
  ['it connects with fencing off', { ...unfenced, ...apart }, 'connect discard_peer'],
  [
    'fencing stays off during the resync',
    { ...unfenced, connection: 'sync-source', peer_data: 'inconsistent' },
    'done',
  ],
  ['fencing is turned on before the peer counts as in sync', unfenced, 'up'],
  ['fencing is turned on when the guest has stopped', { ...unfenced, ...cut, ...idle }, 'up'],
  ['a permission to write alone is still on its way', { ...alone, may_record_sync: false }, 'done'],
  ['no secondary', { ...apart, peer: 'none' }, 'done'],

  ['the owner’s volume fails', { data: 'detached' }, 'record-failed'],
  [
    'a failed owner does not give up its peer',
    { ...cut, data: 'detached', owner_failed: true, frozen: true },
    'done',
  ],
  ['the owner’s volume is missing', { status: null, is_missing: true }, 'record-failed'],
  ['a volume that is not created yet', { ...alone, status: null, is_missing: true }, 'up'],
  ['a failed secondary that the log counts', { ...secondary, data: 'detached' }, 'record-alone'],
  ['a secondary that sees the owner’s volume fail', { ...secondary, peer_data: 'detached' }, 'record-failed'],
  ['a failed secondary that is out of sync', { ...secondary, in_sync: false, data: 'detached' }, 'reattach'],

  ['a secondary in sync keeps its data', { ...secondary, ...apart }, 'connect'],
  [
    'a secondary out of sync discards it',
    { ...secondary, ...apart, in_sync: false },
    'connect discard_local',
  ],
  ['a secondary is never promoted', { ...secondary, wanted: 'exclusive' }, 'wait'],
  ['a former owner first stops connecting', { ...deposed, ...cut, frozen: true }, 'disconnect'],
  ['then it abandons its writes', { ...deposed, ...apart, frozen: true }, 'abandon-writes'],
  ['then it is demoted', { ...deposed, ...apart }, 'demote'],
  ['an outdated record deposes nobody', { ...deposed, ...apart, frozen: true, is_current: false }, 'wait'],

  ['a start', { ...idle, wanted: 'exclusive' }, 'promote'],
  [
    'a start after a failover',
    { ...idle, ...apart, ...alone, data: 'consistent', wanted: 'exclusive' },
    'promote',
  ],
  [
    'a start while the former owner is primary',
    { ...idle, ...alone, peer_role: 'primary', wanted: 'exclusive' },
    'disconnect',
  ],
  ['a failover to the target of a migration', { ...both, ...alone, wanted: 'exclusive' }, 'disconnect'],
  ['a start from incomplete data', { ...idle, ...cut, data: 'inconsistent', wanted: 'exclusive' }, 'wait'],

  ['the source allows two primaries', { migrating: true }, 'connect two_primaries'],
  ['the target is promoted', { ...target, link: two_primaries }, 'promote'],
  ['a target without a connection', { ...target, ...cut, link: two_primaries }, 'wait'],
  ['a cut freezes the target', { ...target, ...both, ...cut, frozen: true }, 'wait'],
  [
    'the target loses when the source continues alone',
    { ...target, ...both, ...cut, in_sync: false },
    'disconnect',
  ],
  ['the source after the switch', { ...both, part: 'secondary' }, 'demote'],
  ['the new owner while both are primary', both, 'done'],
  ['the new owner afterwards', { link: two_primaries }, 'connect'],
];

for (const [name, changes, expected] of cases) test(name, () => assert.equal(stepFor(changes), expected));
