/**
 * Applying a command to a draft: which function is responsible for which command.
 *
 * Pure: the outcome depends on the draft and the command alone. Throws `Refused`; the caller drops the draft then,
 * so a command never takes effect in part, however deeply batches are nested.
 *
 * Replicas of different versions must compute the same state from the same entry. A text that is written into the state must
 * therefore stay the same, byte for byte. The message of a refusal is only returned to the proposer, and may be reworded.
 */

import { applyApiTokenAdd, applyApiTokenRemove } from '../access/api-token.ts';
import { applyTokenAdd, applyTokenRevoke } from '../access/apply-token.ts';
import {
  applySessionAdd,
  applySessionRemove,
  applyUserAdd,
  applyUserRemove,
  applyUserSet,
} from '../access/apply-user.ts';
import {
  applyAlertsChange,
  applyAlertsDelivered,
  applyAlertTargetAdd,
  applyAlertTargetRemove,
} from '../alerts/apply-alert.ts';
import {
  applyBackupFailed,
  applyBackupSucceeded,
  applyBackupTargetAdd,
  applyBackupTargetRemove,
  applyBackupTargetSet,
} from '../backups/apply-backup.ts';
import {
  applyBackupScheduleDue,
  applyBackupSchedulePut,
  applyBackupScheduleRemove,
} from '../backups/apply-backup-schedule.ts';
import { applyClusterDestroy, applyClusterInit, applyClusterSet } from '../cluster/apply-cluster.ts';
import { applyClusterRecover, applyNodeSeen, applyNodeWord } from '../cluster/apply-recover.ts';
import { applyTags } from '../cluster/apply-tags.ts';
import { checkCommand } from '../command-schemas.ts';
import type { Command } from '../commands.ts';
import { applyDiskRemove } from '../disks/apply-detached.ts';
import { applyDiskGrow } from '../disks/apply-disk.ts';
import { applyDisksSet } from '../disks/apply-disks.ts';
import {
  applyMirrorAlone,
  applyMirrorCopyGone,
  applyMirrorEven,
  applyMirrorFailed,
  applyMirrorInSync,
  applyMirrorSecondary,
} from '../disks/apply-mirror.ts';
import { applyInstanceDisks } from '../disks/apply-new-disks.ts';
import { applyInstanceOverwrite } from '../disks/apply-overwrite.ts';
import {
  applyHaArm,
  applyHaDisarm,
  applyInstancesReleased,
  applyNodeArmed,
  applyNodeWatchdog,
} from '../ha/apply-fencing.ts';
import { applyImageAdd, applyImageRemove } from '../images/apply-image.ts';
import {
  applyInstanceAdd,
  applyInstanceNics,
  applyInstanceOwner,
  applyInstanceRemove,
  applyInstanceRename,
  applyInstanceSet,
  applyMigrationBegin,
  applyMigrationEnd,
} from '../instances/apply-instance.ts';
import { applyDevicesRelease, applyDevicesRetire } from '../instances/apply-retired.ts';
import {
  applyJobArchive,
  applyJobCancel,
  applyJobEnd,
  applyJobHold,
  applyJobPriority,
  applyJobStart,
  applyJobSubmit,
  applyJobsWait,
  applyJobUnlock,
} from '../jobs/apply-job.ts';
import { applyOpEnd, applyOpLog, applyOpStart } from '../jobs/apply-op.ts';
import { applyFilterRemove, applyFilterSet, applyQueueDrain } from '../jobs/apply-queue.ts';
import { applyStepBegin, applyStepEnd } from '../jobs/apply-step.ts';
import { checkLevel } from '../levels.ts';
import { limits } from '../limits.ts';
import {
  applyNetworkAdd,
  applyNetworkConnect,
  applyNetworkDisconnect,
  applyNetworkRemove,
  applyNetworkSet,
} from '../networks/apply-network.ts';
import { applyNodeBallooned } from '../nodes/apply-ballooning.ts';
import { applyGroupAdd, applyGroupRemove, applyGroupSet } from '../nodes/apply-group.ts';
import { applyNodeJoin } from '../nodes/apply-join.ts';
import {
  applyNodeAiling,
  applyNodeBoot,
  applyNodeCpus,
  applyNodeHealth,
  applyNodeHooks,
  applyNodePowerOff,
  applyNodeRemove,
  applyNodeRenew,
  applyNodeSet,
  applyNodesNoted,
  applyNodeVouch,
  applyNodeWordDrop,
} from '../nodes/apply-node.ts';
import {
  applySnapshotAdd,
  applySnapshotCopy,
  applySnapshotReady,
  applySnapshotRemove,
} from '../snapshots/apply-snapshot.ts';
import type { Draft } from './draft.ts';
import { refuse } from './refused.ts';

/**
 * Applies a command that is plain data and was checked ({@link checkCommand}); those inside it are checked here, each
 * when its turn comes. Returns the command's value.
 */
export function applyCommand(draft: Draft, command: Command, depth = 0): unknown {
  if (command.type !== 'cluster-init' && command.type !== 'batch')
    checkLevel(command.type, draft.cluster().feature_level);
  return dispatch(draft, command, (commands) =>
    commands.map((inner) => {
      if (depth + 1 >= limits.command_depth)
        refuse('invalid', `commands are nested deeper than ${limits.command_depth} levels`);
      return applyCommand(draft, checkCommand(inner), depth + 1);
    }),
  );
}

function dispatch(
  draft: Draft,
  command: Command,
  applyAll: (commands: readonly Command[]) => readonly unknown[],
): unknown {
  switch (command.type) {
    case 'cluster-init':
      return applyClusterInit(draft, command);
    case 'cluster-set':
      return applyClusterSet(draft, command);
    case 'cluster-destroy':
      return applyClusterDestroy(draft);
    case 'group-add':
      return applyGroupAdd(draft, command);
    case 'group-remove':
      return applyGroupRemove(draft, command);
    case 'group-set':
      return applyGroupSet(draft, command);
    case 'cluster-recover':
      return applyClusterRecover(draft, command);
    case 'node-seen':
      return applyNodeSeen(draft, command);
    case 'node-word':
      return command.vouch === undefined ? applyNodeWord(draft, command) : applyNodeVouch(draft, command);
    case 'node-word-drop':
      return applyNodeWordDrop(draft, command);
    case 'ha-disarm':
      return applyHaDisarm(draft, command);
    case 'ha-arm':
      return applyHaArm(draft, command);
    case 'node-armed':
      return applyNodeArmed(draft, command);
    case 'instances-released':
      return applyInstancesReleased(draft, command);
    case 'node-watchdog':
      return applyNodeWatchdog(draft, command);
    case 'node-hooks':
      return applyNodeHooks(draft, command);
    case 'node-cpus':
      return applyNodeCpus(draft, command);
    case 'token-add':
      return applyTokenAdd(draft, command);
    case 'api-token-add':
      return applyApiTokenAdd(draft, command);
    case 'api-token-remove':
      return applyApiTokenRemove(draft, command);
    case 'backup-target-add':
      return applyBackupTargetAdd(draft, command);
    case 'backup-target-set':
      return applyBackupTargetSet(draft, command);
    case 'backup-target-remove':
      return applyBackupTargetRemove(draft, command);
    case 'backup-schedule-put':
      return applyBackupSchedulePut(draft, command);
    case 'backup-schedule-remove':
      return applyBackupScheduleRemove(draft, command);
    case 'backup-schedule-due':
      return applyBackupScheduleDue(draft, command);
    case 'backup-succeeded':
      return applyBackupSucceeded(draft, command);
    case 'backup-failed':
      return applyBackupFailed(draft, command);
    case 'image-add':
      return applyImageAdd(draft, command);
    case 'image-remove':
      return applyImageRemove(draft, command);
    case 'user-add':
      return applyUserAdd(draft, command);
    case 'user-set':
      return applyUserSet(draft, command);
    case 'user-remove':
      return applyUserRemove(draft, command);
    case 'session-add':
      return applySessionAdd(draft, command);
    case 'session-remove':
      return applySessionRemove(draft, command);
    case 'alert-target-add':
      return applyAlertTargetAdd(draft, command);
    case 'alert-target-remove':
      return applyAlertTargetRemove(draft, command);
    case 'alerts-change':
      return applyAlertsChange(draft, command);
    case 'alerts-delivered':
      return applyAlertsDelivered(draft, command);
    case 'token-revoke':
      return applyTokenRevoke(draft, command);
    case 'node-join':
      return applyNodeJoin(draft, command);
    case 'node-set':
      return applyNodeSet(draft, command);
    case 'node-remove':
      return applyNodeRemove(draft, command);
    case 'node-boot':
      return applyNodeBoot(draft, command);
    case 'node-renew':
      return applyNodeRenew(draft, command);
    case 'node-health':
      return applyNodeHealth(draft, command);
    case 'node-power-off':
      return applyNodePowerOff(draft, command);
    case 'node-ballooned':
      return applyNodeBallooned(draft, command);
    case 'nodes-noted':
      return applyNodesNoted(draft, command);
    case 'node-ailing':
      return applyNodeAiling(draft, command);
    case 'network-add':
      return applyNetworkAdd(draft, command);
    case 'network-set':
      return applyNetworkSet(draft, command);
    case 'network-remove':
      return applyNetworkRemove(draft, command);
    case 'network-connect':
      return applyNetworkConnect(draft, command);
    case 'network-disconnect':
      return applyNetworkDisconnect(draft, command);
    case 'instance-add':
      return applyInstanceAdd(draft, command);
    case 'instance-set':
      return applyInstanceSet(draft, command);
    case 'instance-disks':
      return applyInstanceDisks(draft, command);
    case 'snapshot-add':
      return applySnapshotAdd(draft, command);
    case 'snapshot-ready':
      return applySnapshotReady(draft, command);
    case 'snapshot-copy':
      return applySnapshotCopy(draft, command);
    case 'snapshot-remove':
      return applySnapshotRemove(draft, command);
    case 'instance-overwrite':
      return applyInstanceOverwrite(draft, command);
    case 'instance-rename':
      return applyInstanceRename(draft, command);
    case 'disks-set':
      return applyDisksSet(draft, command);
    case 'disk-remove':
      return applyDiskRemove(draft, command);
    case 'instance-nics':
      return applyInstanceNics(draft, command);
    case 'devices-retire':
      return applyDevicesRetire(draft, command);
    case 'devices-release':
      return applyDevicesRelease(draft, command);
    case 'instance-owner':
      return applyInstanceOwner(draft, command);
    case 'migration-begin':
      return applyMigrationBegin(draft, command);
    case 'migration-end':
      return applyMigrationEnd(draft, command);
    case 'mirror-alone':
      return applyMirrorAlone(draft, command);
    case 'disk-grow':
      return applyDiskGrow(draft, command);
    case 'mirror-failed':
      return applyMirrorFailed(draft, command);
    case 'mirror-even':
      return applyMirrorEven(draft, command);
    case 'mirror-in-sync':
      return applyMirrorInSync(draft, command);
    case 'mirror-copy-gone':
      return applyMirrorCopyGone(draft, command);
    case 'mirror-secondary':
      return applyMirrorSecondary(draft, command);
    case 'instance-remove':
      return applyInstanceRemove(draft, command);
    case 'tags':
      return applyTags(draft, command);
    case 'job-submit':
      return applyJobSubmit(draft, command);
    case 'job-start':
      return applyJobStart(draft, command);
    case 'filter-set':
      return applyFilterSet(draft, command);
    case 'filter-remove':
      return applyFilterRemove(draft, command);
    case 'queue-drain':
      return applyQueueDrain(draft, command);
    case 'job-cancel':
      return applyJobCancel(draft, command);
    case 'jobs-wait':
      return applyJobsWait(draft, command);
    case 'job-unlock':
      return applyJobUnlock(draft, command);
    case 'job-hold':
      return applyJobHold(draft, command);
    case 'job-priority':
      return applyJobPriority(draft, command);
    case 'op-start':
      return applyOpStart(draft, command);
    case 'op-log':
      return applyOpLog(draft, command);
    case 'op-end':
      return applyOpEnd(draft, command);
    case 'job-end':
      return applyJobEnd(draft, command);
    case 'job-archive':
      return applyJobArchive(draft, command);
    case 'step-begin':
      return applyStepBegin(draft, command);
    case 'step-end':
      return applyStepEnd(draft, command, applyAll);
    case 'batch':
      return applyAll(command.commands);
    default:
      return command satisfies never;
  }
}
