/** Every opcode of this version, by its name. */

import type { Opcode } from '../types.ts';
import { backupExport } from './backup-export.ts';
import { backupPrepare } from './backup-prepare.ts';
import { backupRemove } from './backup-remove.ts';
import { balanceRun } from './balance-run.ts';
import { clusterDestroy } from './cluster-destroy.ts';
import { clusterImport } from './cluster-import.ts';
import { clusterActivateMasterIp, clusterDeactivateMasterIp } from './cluster-master-ip.ts';
import { clusterPostInit } from './cluster-post-init.ts';
import { clusterRedistConf } from './cluster-redist-conf.ts';
import { clusterRename } from './cluster-rename.ts';
import { clusterRenewCrypto } from './cluster-renew-crypto.ts';
import { clusterRepairDiskSizes } from './cluster-repair-disk-sizes.ts';
import { clusterSetParams } from './cluster-set-params.ts';
import { clusterUpgrade } from './cluster-upgrade.ts';
import { clusterVerify, clusterVerifyConfig, clusterVerifyGroup } from './cluster-verify.ts';
import { diskRemove } from './disk-remove.ts';
import { fenceTest } from './fence-test.ts';
import { groupAdd } from './group-add.ts';
import { groupAssignNodes } from './group-assign-nodes.ts';
import { groupEvacuate } from './group-evacuate.ts';
import { groupRemove } from './group-remove.ts';
import { groupRename } from './group-rename.ts';
import { groupSetParams } from './group-set-params.ts';
import { hooksRun } from './hooks-run.ts';
import { instanceAwaitSync } from './instance-await-sync.ts';
import { instanceChangeGroup } from './instance-change-group.ts';
import { instanceConsole } from './instance-console.ts';
import { instanceCreate } from './instance-create.ts';
import { instanceActivateDisks, instanceDeactivateDisks } from './instance-disks-use.ts';
import { instanceFailover } from './instance-failover.ts';
import { instanceGrowDisk } from './instance-grow-disk.ts';
import { instanceMigrate } from './instance-migrate.ts';
import { instanceMove } from './instance-move.ts';
import { instanceMultiAlloc } from './instance-multi-alloc.ts';
import { instanceQueryData } from './instance-query-data.ts';
import { instanceReboot } from './instance-reboot.ts';
import { instanceRecreateDisks } from './instance-recreate-disks.ts';
import { instanceReinstall } from './instance-reinstall.ts';
import { instanceRemake } from './instance-remake.ts';
import { instanceRemove } from './instance-remove.ts';
import { instanceRename } from './instance-rename.ts';
import { instanceReplaceDisks } from './instance-replace-disks.ts';
import { instanceSetParams } from './instance-set-params.ts';
import { instanceShutdown } from './instance-shutdown.ts';
import { instanceStartup } from './instance-startup.ts';
import { instanceVerifyDisks } from './instance-verify-disks.ts';
import { maintenanceRun } from './maintenance-run.ts';
import { networkAdd } from './network-add.ts';
import { networkConnect, networkDisconnect } from './network-connection.ts';
import { networkRemove } from './network-remove.ts';
import { networkRename } from './network-rename.ts';
import { networkSetParams } from './network-set-params.ts';
import { nodeAdd } from './node-add.ts';
import { nodeEvacuate } from './node-evacuate.ts';
import { nodeGoDown } from './node-go-down.ts';
import { nodeMigrate } from './node-migrate.ts';
import { nodePowercycle } from './node-powercycle.ts';
import { nodeQueryStorage } from './node-query-storage.ts';
import { nodeRemove } from './node-remove.ts';
import { nodeSetParams } from './node-set-params.ts';
import { nodeUndrain } from './node-undrain.ts';
import { nodeModifyStorage, nodeQueryVolumes, nodeRepairStorage } from './node-volumes.ts';
import { oobCommand } from './oob-command.ts';
import { clusterConfigQuery, clusterQuery, osDiagnose, queryCells, queryFields } from './queries.ts';
import { restrictedCommand } from './restricted-command.ts';
import { tagsDel, tagsGet, tagsSet } from './tags.ts';
import { tagsSearch } from './tags-search.ts';
import { testAllocator } from './test-allocator.ts';
import { testDelay } from './test-delay.ts';
import { testDummy } from './test-dummy.ts';
import { testJqueue } from './test-jqueue.ts';
import { testOsParams } from './test-os-params.ts';
import { clusterVerifyDisks, groupVerifyDisks } from './verify-disks.ts';

/** Erases the parameters' type; sound, because `run` is only ever given what the same opcode's `parse` returned. */
function erased<P>(opcode: Opcode<P>): Opcode<unknown> {
  return opcode as Opcode<unknown>;
}

const all: readonly Opcode<unknown>[] = [
  erased(backupExport),
  erased(backupPrepare),
  erased(backupRemove),
  erased(balanceRun),
  erased(clusterDestroy),
  erased(clusterImport),
  erased(clusterActivateMasterIp),
  erased(clusterDeactivateMasterIp),
  erased(clusterConfigQuery),
  erased(clusterPostInit),
  erased(clusterQuery),
  erased(clusterRedistConf),
  erased(clusterRename),
  erased(clusterRenewCrypto),
  erased(clusterRepairDiskSizes),
  erased(clusterSetParams),
  erased(clusterVerify),
  erased(clusterVerifyConfig),
  erased(clusterVerifyDisks),
  erased(clusterVerifyGroup),
  erased(clusterUpgrade),
  erased(diskRemove),
  erased(fenceTest),
  erased(groupAdd),
  erased(groupAssignNodes),
  erased(groupEvacuate),
  erased(groupRemove),
  erased(groupRename),
  erased(groupSetParams),
  erased(groupVerifyDisks),
  erased(hooksRun),
  erased(instanceAwaitSync),
  erased(instanceChangeGroup),
  erased(instanceConsole),
  erased(instanceMultiAlloc),
  erased(instanceRecreateDisks),
  erased(instanceMove),
  erased(instanceQueryData),
  erased(instanceReinstall),
  erased(instanceRename),
  erased(instanceActivateDisks),
  erased(instanceDeactivateDisks),
  erased(instanceCreate),
  erased(instanceFailover),
  erased(instanceGrowDisk),
  erased(instanceMigrate),
  erased(instanceReboot),
  erased(instanceRemake),
  erased(instanceRemove),
  erased(instanceReplaceDisks),
  erased(instanceSetParams),
  erased(instanceShutdown),
  erased(instanceStartup),
  erased(instanceVerifyDisks),
  erased(maintenanceRun),
  erased(networkAdd),
  erased(networkConnect),
  erased(networkDisconnect),
  erased(networkRemove),
  erased(networkRename),
  erased(networkSetParams),
  erased(nodeAdd),
  erased(nodeEvacuate),
  erased(nodeGoDown),
  erased(nodeMigrate),
  erased(nodeModifyStorage),
  erased(nodePowercycle),
  erased(nodeQueryStorage),
  erased(nodeQueryVolumes),
  erased(nodeRemove),
  erased(nodeRepairStorage),
  erased(nodeSetParams),
  erased(nodeUndrain),
  erased(oobCommand),
  erased(osDiagnose),
  erased(queryCells),
  erased(queryFields),
  erased(restrictedCommand),
  erased(tagsDel),
  erased(tagsGet),
  erased(tagsSearch),
  erased(tagsSet),
  erased(testAllocator),
  erased(testDelay),
  erased(testDummy),
  erased(testJqueue),
  erased(testOsParams),
];

export const opcodes: ReadonlyMap<string, Opcode<unknown>> = new Map(
  all.map((opcode) => [opcode.id, opcode]),
);
