/**
 * The methods of the local API on a host that is a member of a cluster. Reads are linearizable: the leader
 * confirms an index by a quorum round begun after the request, and the answer comes from this host's own replica once
 * it has applied it.
 */

import { backupMethods } from '../backups/methods.ts';
import type { Member } from '../member-types.ts';
import { queryMethods } from '../query/methods.ts';
import type { ApiHandler } from './api-server.ts';
import { consoleMethods } from './methods/console-methods.ts';
import { testMethods } from './methods/debug-methods.ts';
import { haMethods } from './methods/ha-methods.ts';
import { instanceMethods } from './methods/instance-methods.ts';
import { jobMethods } from './methods/job-methods.ts';
import { queueMethods } from './methods/queue-methods.ts';
import { raftMethods } from './methods/raft-methods.ts';
import { remoteMethods } from './methods/remote-methods.ts';
import { reportMethods } from './methods/report-methods.ts';
import { storageMethods } from './methods/storage-methods.ts';
import { tokenMethods } from './methods/token-methods.ts';
import { userMethods } from './methods/user-methods.ts';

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
