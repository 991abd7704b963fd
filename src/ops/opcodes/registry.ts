/** The registry of all opcodes that this version supports, by opcode ID. */

import type { Opcode } from '../types.ts';
import { backupCreate } from './backup/backup-create.ts';
import { backupDelete } from './backup/backup-delete.ts';
import { backupExport } from './backup/backup-export.ts';
import { backupPrepare } from './backup/backup-prepare.ts';
import { backupRemove } from './backup/backup-remove.ts';
import { backupRestore } from './backup/backup-restore.ts';
import {
  backupTargetAdd,
  backupTargetRemove,
  backupTargetSetParams,
  backupTargetTakeOver,
} from './backup/backup-target.ts';
import { backupVerify } from './backup/backup-verify.ts';
import { burninDisconnect } from './burnin/burnin-disconnect.ts';
import { clusterBurnin } from './burnin/cluster-burnin.ts';
import { balanceRun } from './cluster/balance-run.ts';
import { clusterDestroy } from './cluster/cluster-destroy.ts';
import { clusterImport } from './cluster/cluster-import.ts';
import { clusterActivateMasterIp, clusterDeactivateMasterIp } from './cluster/cluster-master-ip.ts';
import { clusterPostInit } from './cluster/cluster-post-init.ts';
import { clusterRedistConf } from './cluster/cluster-redist-conf.ts';
import { clusterRename } from './cluster/cluster-rename.ts';
import { clusterRenewCrypto } from './cluster/cluster-renew-crypto.ts';
import { clusterRepairDiskSizes } from './cluster/cluster-repair-disk-sizes.ts';
import { clusterSetParams } from './cluster/cluster-set-params.ts';
import { clusterUpgrade } from './cluster/cluster-upgrade.ts';
import { hooksRun } from './cluster/hooks-run.ts';
import {
  clusterConfigQuery,
  clusterQuery,
  extStorageDiagnose,
  osDiagnose,
  queryCells,
  queryFields,
} from './cluster/queries.ts';
import { tagsDel, tagsGet, tagsSet } from './cluster/tags.ts';
import { tagsSearch } from './cluster/tags-search.ts';
import { testAllocator } from './debug/allocator.ts';
import { testDelay } from './debug/delay.ts';
import { testDummy } from './debug/dummy.ts';
import { testJqueue } from './debug/jqueue.ts';
import { testOsParams } from './debug/os-params.ts';
import { devicePoolAdd, devicePoolRemove, devicePoolSetParams } from './device/device-pools.ts';
import { diskMove } from './disk/disk-move.ts';
import { diskRemove } from './disk/disk-remove.ts';
import { instanceAwaitSync } from './disk/instance-await-sync.ts';
import { instanceActivateDisks, instanceDeactivateDisks } from './disk/instance-disks-use.ts';
import { instanceGrowDisk } from './disk/instance-grow-disk.ts';
import { instanceMoveDisk } from './disk/instance-move-disk.ts';
import { instanceRecreateDisks } from './disk/instance-recreate-disks.ts';
import { instanceReplaceDisks } from './disk/instance-replace-disks.ts';
import { instanceVerifyDisks } from './disk/instance-verify-disks.ts';
import { firewallAdd } from './firewall/firewall-add.ts';
import { firewallRemove } from './firewall/firewall-remove.ts';
import { firewallSetParams } from './firewall/firewall-set-params.ts';
import { groupAdd } from './group/group-add.ts';
import { groupAssignNodes } from './group/group-assign-nodes.ts';
import { groupEvacuate } from './group/group-evacuate.ts';
import { groupRemove } from './group/group-remove.ts';
import { groupRename } from './group/group-rename.ts';
import { groupSetParams } from './group/group-set-params.ts';
import { imageAdd } from './image/image-add.ts';
import { imageRemove } from './image/image-remove.ts';
import { instanceCreate } from './instance/create/instance-create.ts';
import { instanceMultiAlloc } from './instance/create/instance-multi-alloc.ts';
import { instanceConsole } from './instance/instance-console.ts';
import { instanceEject } from './instance/instance-eject.ts';
import { instanceQueryData } from './instance/instance-query-data.ts';
import { instanceReboot } from './instance/instance-reboot.ts';
import { instanceReinstall } from './instance/instance-reinstall.ts';
import { instanceRelease } from './instance/instance-release.ts';
import { instanceRemove } from './instance/instance-remove.ts';
import { instanceRename } from './instance/instance-rename.ts';
import { instanceShutdown } from './instance/instance-shutdown.ts';
import { instanceStartup } from './instance/instance-startup.ts';
import { instanceTakeOver } from './instance/instance-take-over.ts';
import { instanceSetParams } from './instance/modify/instance-set-params.ts';
import { instanceChangeGroup } from './move/instance-change-group.ts';
import { instanceFailover } from './move/instance-failover.ts';
import { instanceMigrate } from './move/instance-migrate.ts';
import { instanceMove } from './move/instance-move.ts';
import { instanceRemake } from './move/instance-remake.ts';
import { networkAdd } from './network/network-add.ts';
import { networkConnect, networkDisconnect } from './network/network-connection.ts';
import { networkRemove } from './network/network-remove.ts';
import { networkRename } from './network/network-rename.ts';
import { networkSetParams } from './network/network-set-params.ts';
import { fenceTest } from './node/fence-test.ts';
import { maintenanceRun } from './node/maintenance-run.ts';
import { nodeAdd } from './node/node-add.ts';
import { nodeModifyStorage, nodeRepairStorage } from './node/node-change-storage.ts';
import { nodeEvacuate } from './node/node-evacuate.ts';
import { nodeGoDown } from './node/node-go-down.ts';
import { nodeMigrate } from './node/node-migrate.ts';
import { nodePowercycle } from './node/node-powercycle.ts';
import { nodeQueryStorage } from './node/node-query-storage.ts';
import { nodeRemove } from './node/node-remove.ts';
import { nodeSetParams } from './node/node-set-params.ts';
import { nodeUndrain } from './node/node-undrain.ts';
import { nodeQueryVolumes } from './node/node-volumes.ts';
import { oobCommand } from './node/oob-command.ts';
import { restrictedCommand } from './node/restricted-command.ts';
import { instanceSetProject } from './project/instance-set-project.ts';
import { projectAdd } from './project/project-add.ts';
import { projectGrant } from './project/project-grant.ts';
import { projectRemove } from './project/project-remove.ts';
import { projectSetParams } from './project/project-set-params.ts';
import { backupConfig } from './schedule/backup-config.ts';
import { backupPrune } from './schedule/backup-prune.ts';
import { backupScheduleAdd, backupScheduleRemove, backupScheduleSet } from './schedule/schedule-edit.ts';
import { backupScheduleRun } from './schedule/schedule-run.ts';
import { replicaCopy } from './site/rehearsal/replica-copy.ts';
import { siteRehearse } from './site/rehearsal/site-rehearse.ts';
import { replicaHandover } from './site/replica-handover.ts';
import { replicaPromote } from './site/replica-promote.ts';
import { replicaReceive } from './site/replica-receive.ts';
import { replicaSend } from './site/replica-send.ts';
import { replicationAdd, replicationRemove, replicationSet } from './site/replication-rules.ts';
import { replicationRun } from './site/replication-run.ts';
import { sitePromote } from './site/site-promote.ts';
import { siteRelease } from './site/site-release.ts';
import { siteStart } from './site/site-start.ts';
import { siteSwitch } from './site/site-switch.ts';
import { replicaVerify } from './site/verify/replica-verify.ts';
import { instanceClone } from './snapshot/instance-clone.ts';
import { snapshotCreate } from './snapshot/snapshot-create.ts';
import { snapshotRemove } from './snapshot/snapshot-remove.ts';
import { snapshotRollback } from './snapshot/snapshot-rollback.ts';
import { poolAdd } from './storage/pool-add.ts';
import { poolDrain } from './storage/pool-drain.ts';
import { poolMark } from './storage/pool-mark.ts';
import { poolRemove } from './storage/pool-remove.ts';
import { poolSetParams } from './storage/pool-set-params.ts';
import { clusterVerify, clusterVerifyConfig, clusterVerifyGroup } from './verify/cluster-verify.ts';
import { clusterVerifyDisks, groupVerifyDisks } from './verify/verify-disks.ts';

/** Erasing the parameters' type is sound, because `run` only gets what the same opcode's `parse` returned. */
const all: readonly Opcode<unknown>[] = [
  backupExport,
  backupPrepare,
  backupRemove,
  backupConfig,
  backupCreate,
  backupDelete,
  backupRestore,
  backupVerify,
  backupTargetAdd,
  backupTargetSetParams,
  backupTargetTakeOver,
  backupTargetRemove,
  backupPrune,
  backupScheduleAdd,
  backupScheduleSet,
  backupScheduleRemove,
  backupScheduleRun,
  balanceRun,
  clusterDestroy,
  clusterImport,
  clusterActivateMasterIp,
  clusterDeactivateMasterIp,
  clusterConfigQuery,
  clusterPostInit,
  clusterQuery,
  clusterRedistConf,
  clusterRename,
  clusterRenewCrypto,
  clusterRepairDiskSizes,
  clusterSetParams,
  clusterVerify,
  clusterVerifyConfig,
  clusterVerifyDisks,
  clusterVerifyGroup,
  clusterUpgrade,
  diskMove,
  diskRemove,
  instanceTakeOver,
  instanceRelease,
  fenceTest,
  clusterBurnin,
  burninDisconnect,
  groupAdd,
  groupAssignNodes,
  groupEvacuate,
  groupRemove,
  groupRename,
  groupSetParams,
  groupVerifyDisks,
  hooksRun,
  instanceAwaitSync,
  instanceChangeGroup,
  projectAdd,
  projectSetParams,
  projectGrant,
  projectRemove,
  instanceSetProject,
  firewallAdd,
  firewallRemove,
  firewallSetParams,
  imageAdd,
  imageRemove,
  poolAdd,
  poolSetParams,
  poolDrain,
  poolMark,
  poolRemove,
  devicePoolAdd,
  devicePoolSetParams,
  devicePoolRemove,
  instanceConsole,
  instanceEject,
  instanceClone,
  replicaReceive,
  replicaCopy,
  replicaVerify,
  siteRehearse,
  replicationAdd,
  replicationSet,
  replicationRemove,
  replicationRun,
  replicaHandover,
  replicaPromote,
  siteSwitch,
  sitePromote,
  siteStart,
  siteRelease,
  replicaSend,
  snapshotCreate,
  snapshotRollback,
  snapshotRemove,
  instanceMultiAlloc,
  instanceRecreateDisks,
  instanceMove,
  instanceQueryData,
  instanceReinstall,
  instanceRename,
  instanceActivateDisks,
  instanceDeactivateDisks,
  instanceCreate,
  instanceFailover,
  instanceGrowDisk,
  instanceMoveDisk,
  instanceMigrate,
  instanceReboot,
  instanceRemake,
  instanceRemove,
  instanceReplaceDisks,
  instanceSetParams,
  instanceShutdown,
  instanceStartup,
  instanceVerifyDisks,
  maintenanceRun,
  networkAdd,
  networkConnect,
  networkDisconnect,
  networkRemove,
  networkRename,
  networkSetParams,
  nodeAdd,
  nodeEvacuate,
  nodeGoDown,
  nodeMigrate,
  nodeModifyStorage,
  nodePowercycle,
  nodeQueryStorage,
  nodeQueryVolumes,
  nodeRemove,
  nodeRepairStorage,
  nodeSetParams,
  nodeUndrain,
  oobCommand,
  extStorageDiagnose,
  osDiagnose,
  queryCells,
  queryFields,
  restrictedCommand,
  tagsDel,
  tagsGet,
  tagsSearch,
  tagsSet,
  testAllocator,
  testDelay,
  testDummy,
  testJqueue,
  testOsParams,
];

export const opcodes: ReadonlyMap<string, Opcode<unknown>> = new Map(
  all.map((opcode) => [opcode.id, opcode]),
);
