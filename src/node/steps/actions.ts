/** The implementation of each verb that src/ops/verbs declares. */

import { burninDirectory, disconnectNode } from '../admin/burnin.ts';
import { awaitCertificate, checkCertificate } from '../admin/certificate.ts';
import { checkNode, checkSwitch, createSwitch, delay, storageOfNode, verifyNode } from '../admin/node.ts';
import { rebootNode, runOutOfBand, testFence } from '../admin/power.ts';
import { runRestricted } from '../admin/restricted.ts';
import { saveConfig } from '../backups/config/files.ts';
import { createBackup } from '../backups/create.ts';
import { probeTarget } from '../backups/probe.ts';
import { awaitBoot, findBackup, loadBackup, verifyBackup } from '../backups/restore.ts';
import { takeOverTarget } from '../backups/target-owner.ts';
import { deleteBackups, listBackups } from '../backups/upkeep.ts';
import { adoptVolume, giveVolumeBack, inspectVolume } from '../disks/adoption.ts';
import { compareDisk, copyDisk, createDisk, growDisk, infoOfDisk, removeDisk } from '../disks/disk.ts';
import { discardDisks, makeDisk } from '../disks/disk-change.ts';
import { mayMirror, mirrorDisks, settleDisks } from '../disks/live-conversion.ts';
import { extendVolume, reopenDisks } from '../disks/provider-disks.ts';
import {
  checkUnused,
  clearVolumeEnds,
  dryStartPlanned,
  measureVolumes,
  readGanetiRecord,
  releaseVolumes,
} from '../disks/takeover.ts';
import { fitDisks, repairGroup, reportLvm, setAllocatable, tagDisk } from '../disks/volume-groups.ts';
import { removeBackup, restoreBackup, writeBackup } from '../exports/backup.ts';
import { restoreDump } from '../exports/export-restore.ts';
import { sendDisks } from '../exports/export-send.ts';
import { completeExport, describeBackup, discardExport } from '../exports/export-store.ts';
import {
  checkExport,
  closeImport,
  listenForImport,
  prepareExport,
  receiveImport,
  sendExport,
} from '../exports/transfer.ts';
import { endHelper, runHelper } from '../guests/helper.ts';
import { balloonInstance, mayPlug, plugDevices, resizeInstance, unplugDevices } from '../guests/hotplug.ts';
import {
  cleanupInstance,
  createOs,
  renameOs,
  resetInstance,
  startInstance,
  stateOfInstance,
  stopInstance,
  testSecrets,
} from '../guests/instance.ts';
import {
  arriveInstance,
  describeInstance,
  isWholeInstance,
  receiveInstance,
  sendInstance,
  sendRest,
  stayInstance,
  unreceiveInstance,
} from '../guests/migration.ts';
import { awaitReady } from '../guests/readiness.ts';
import { runHooks } from '../hooks/hooks.ts';
import { copyImage, fetchImage, pruneImages } from '../images/images.ts';
import { ejectMedium } from '../images/media.ts';
import { writeOsImage } from '../images/os-image.ts';
import { lackedAddresses } from '../membership/address-check.ts';
import { acceptPoint } from '../sites/points/accept.ts';
import { compactPoint } from '../sites/points/compact.ts';
import { loadPoint } from '../sites/points/load.ts';
import { prunePoints } from '../sites/points/prune.ts';
import { seedPoint } from '../sites/points/seed.ts';
import { verifyReplica } from '../sites/points/verify.ts';
import { confirmPoint, createSend } from '../sites/transfer/send.ts';
import { uploadPoint } from '../sites/transfer/upload.ts';
import { cloneDisks, restoreSnapshot } from '../snapshots/restore.ts';
import { chooseMethod, takeSnapshot } from '../snapshots/take.ts';
import { copySnapshot, findSnapshot } from '../snapshots/transfer.ts';
import type { Actions } from './types.ts';

export const real_actions: Actions = {
  'disk.create': createDisk,
  'disk.compare': compareDisk,
  'disk.grow': growDisk,
  'disk.make': makeDisk,
  'disk.discard': discardDisks,
  'disk.may-mirror': mayMirror,
  'disk.mirror': mirrorDisks,
  'disk.settle': settleDisks,
  'disk.remove': removeDisk,
  'disk.info': infoOfDisk,
  'disk.inspect': inspectVolume,
  'disk.adopt': adoptVolume,
  'disk.give-back': giveVolumeBack,
  'disk.extend': extendVolume,
  'disk.reopen': reopenDisks,
  'disk.copy': copyDisk,
  'snapshot.method': chooseMethod,
  'snapshot.take': takeSnapshot,
  'snapshot.find': findSnapshot,
  'snapshot.copy': copySnapshot,
  'snapshot.restore': restoreSnapshot,
  'instance.clone': cloneDisks,
  'backup.write': writeBackup,
  'backup.describe': describeBackup,
  'backup.restore': restoreBackup,
  'backup.remove': removeBackup,
  'backup.probe': probeTarget,
  'backup.config': saveConfig,
  'backup.take-over': takeOverTarget,
  'backup.list': listBackups,
  'backup.find': findBackup,
  'backup.create': createBackup,
  'backup.verify': verifyBackup,
  'backup.load': loadBackup,
  'backup.await-boot': awaitBoot,
  'backup.delete': deleteBackups,
  'replica.send': createSend(uploadPoint),
  'replica.confirm': confirmPoint,
  'replica.accept': acceptPoint,
  'replica.load': loadPoint,
  'replica.compact': compactPoint,
  'replica.verify': verifyReplica,
  'replica.seed': seedPoint,
  'replica.prune': prunePoints,
  'export.discard': discardExport,
  'export.send': sendDisks,
  'export.complete': completeExport,
  'export.restore': restoreDump,
  'takeover.dry-start': dryStartPlanned,
  'takeover.record': readGanetiRecord,
  'takeover.check': checkUnused,
  'takeover.measure': measureVolumes,
  'takeover.clear-ends': clearVolumeEnds,
  'takeover.release': releaseVolumes,
  'transfer.prepare': prepareExport,
  'transfer.check': checkExport,
  'transfer.send': sendExport,
  'transfer.listen': listenForImport,
  'transfer.receive': receiveImport,
  'transfer.close': closeImport,
  'instance.eject': ejectMedium,
  'image.fetch': fetchImage,
  'image.copy': copyImage,
  'image.prune': pruneImages,
  'os.image': writeOsImage,
  'os.create': createOs,
  'os.rename': renameOs,
  'instance.state': stateOfInstance,
  'instance.may-plug': mayPlug,
  'instance.plug': plugDevices,
  'instance.unplug': unplugDevices,
  'instance.resize': resizeInstance,
  'instance.balloon': balloonInstance,
  'instance.start': startInstance,
  'instance.await-ready': awaitReady,
  'instance.stop': stopInstance,
  'helper.run': runHelper,
  'helper.end': endHelper,
  'instance.reset': resetInstance,
  'instance.cleanup': cleanupInstance,
  'instance.describe': describeInstance,
  'instance.receive': receiveInstance,
  'instance.unreceive': unreceiveInstance,
  'instance.send': sendInstance,
  'instance.send-rest': sendRest,
  'instance.is-whole': isWholeInstance,
  'instance.stay': stayInstance,
  'instance.arrive': arriveInstance,
  'node.check': checkNode,
  'node.lacks-addresses': ({ measures }, { ips }) => lackedAddresses(measures, ips),
  'node.look-up': ({ measures }, { name, probe }) => measures.lookUpName(name, probe),
  'switch.check': checkSwitch,
  'switch.create': createSwitch,
  'node.storage': storageOfNode,
  'disk.fit': fitDisks,
  'disk.tag': tagDisk,
  'lvm.report': reportLvm,
  'lvm.allocatable': setAllocatable,
  'lvm.repair': repairGroup,
  'node.verify': verifyNode,
  'node.flush': async (world) => {
    await world.flush();
    return true;
  },
  'node.certificate': awaitCertificate,
  'node.check-certificate': checkCertificate,
  'node.reboot': rebootNode,
  'node.oob': runOutOfBand,
  'node.fence-test': testFence,
  'burnin.directory': burninDirectory,
  'burnin.disconnect': disconnectNode,
  'node.hooks': runHooks,
  'node.restricted': runRestricted,
  'test.secrets': testSecrets,
  'test.delay': delay,
};
