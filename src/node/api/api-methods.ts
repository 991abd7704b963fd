/**
 * The methods of the local API on a host that is a member of a cluster. Reads are linearizable: the leader
 * confirms an index by a quorum round begun after the request, and the answer comes from this host's own replica once
 * it has applied it.
 */

import { backupMethods } from '../backups/methods.ts';
import type { Member } from '../member-types.ts';
import { queryMethods } from '../query/methods.ts';
import type { ApiHandler } from './api-server.ts';
import { consoleMethods } from './console-methods.ts';
import { testMethods } from './debug-methods.ts';
import { haMethods } from './ha-methods.ts';
import { instanceMethods } from './instance-methods.ts';
import { jobMethods } from './job-methods.ts';
import { queueMethods } from './queue-methods.ts';
import { raftMethods } from './raft-methods.ts';
import { remoteMethods } from './remote-methods.ts';
import { reportMethods } from './report-methods.ts';
import { storageMethods } from './storage-methods.ts';
import { tokenMethods } from './token-methods.ts';
import { userMethods } from './user-methods.ts';

const subjects = [
  queryMethods,
  backupMethods,
  reportMethods,
  storageMethods,
  queueMethods,
  remoteMethods,
  jobMethods,
  tokenMethods,
  userMethods,
  consoleMethods,
  haMethods,
  instanceMethods,
  raftMethods,
  testMethods,
];

export function memberMethods(member: Member): Map<string, ApiHandler> {
  return new Map(subjects.flatMap((methodsOf) => [...methodsOf(member)]));
}
