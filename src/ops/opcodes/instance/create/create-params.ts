/** The parameters of a new instance, and the checks that need no cluster state. */

import { hasDisks, isReplicated, template_names } from '../../../../config/disk-templates.ts';
import { hypervisor_names } from '../../../../config/hypervisors/index.ts';
import type { MachineWish } from '../../../../config/instances/machine/saved.ts';
import type { Instance, Params } from '../../../../config/model.ts';
import { checkDirectory, checkImageName, checkInstanceName, checkTag } from '../../../../config/validate.ts';
import {
  checkParameter,
  flag,
  integer,
  listOf,
  name,
  nullable,
  oneOf,
  optional,
  params,
  parser,
  text,
  wrongInput,
} from '../../../params.ts';
import { checkOpportunistic } from '../../../planning/opportunistic.ts';
import { built_in_allocator } from '../../../planning/pick-node.ts';
import type { OpInput } from '../../../types.ts';
import { nicFrom, senderOf } from '../../backup/instance-arrival.ts';
import { sourceOf } from '../../backup/instance-import.ts';
import { compression, signedText } from '../../backup/transfer-params.ts';
import { run_uuid } from '../../burnin/runs.ts';
import { description } from '../../common/description.ts';
import { file_driver } from '../../common/ignored-params.ts';
import { type NameChecks, name_checks } from '../../common/name-check.ts';
import { checkBeParams } from '../../common/param-check.ts';
import { type DeviceRequest, device_requests } from '../../device/device-params.ts';
import { type PoolMap, pool_choice_params } from '../../disk/copied-pool.ts';
import { refuseUnknownFields } from '../../disk/own-params.ts';
import { sub_directory } from '../../disk/sub-directory.ts';
import {
  type DiskRequest,
  dicts,
  disk_fields,
  max_disks,
  max_nics,
  type NicRequest,
  nic_fields,
  readDisk,
  readNic,
} from '../instance-spec.ts';
import { osImageIn } from '../os-image.ts';
import type { DataSource } from './data-source.ts';

const parse = parser({
  instance_name: name,
  mode: oneOf('create', 'import', 'remote-import'),
  disks: dicts(max_disks, disk_fields),
  nics: dicts(max_nics, nic_fields),
  disk_template: nullable(oneOf(...template_names)),
  hypervisor: nullable(oneOf(...hypervisor_names)),
  hvparams: optional(params, {}),
  beparams: optional(params, {}),
  osparams: optional(params, {}),
  os_type: nullable(name),
  no_install: nullable(flag),
  pnode: nullable(name),
  pnode_uuid: nullable(name),
  snode: nullable(name),
  snode_uuid: nullable(name),
  group_name: nullable(name),
  start: optional(flag, true),
  tags: optional(listOf(text, 4_096), []),
  force_variant: optional(flag, false),
  wait_for_sync: optional(flag, true),
  ignore_ipolicy: optional(flag, false),
  conflicts_check: optional(flag, true),
  opportunistic_locking: optional(flag, false),
  source_shutdown_timeout: optional(integer(0, 86_400), 120),
  ...name_checks,
  file_driver,
  file_storage_dir: nullable(sub_directory),
  iallocator: { ...nullable(built_in_allocator), unused: true },
  identify_defaults: optional(flag, false),
  // Creates the instance without NICs. An import needs this flag, because an empty `nics` list means the NICs
  // of the backup.
  skein_no_nics: optional(flag, false),
  skein_pool: pool_choice_params.pool,
  skein_pool_map: pool_choice_params.pool_map,
  skein_description: description,
  skein_devices: device_requests,
  skein_burnin: nullable(run_uuid),
  project: nullable(name),
  skein_disk_images: nullable(listOf(text, max_disks)),
  // The node that has the files among `skein_disk_images`. By default it is the primary node.
  skein_images_node: nullable(name),
  osparams_private: nullable(params),
  osparams_secret: nullable(params),
  source_handshake: nullable(signedText),
  source_instance_name: nullable(name),
  source_x509_ca: nullable(text),
  src_node: nullable(name),
  src_node_uuid: nullable(name),
  src_path: nullable(name),
  compress: compression,
  forthcoming: optional(flag, false),
  commit: optional(flag, false),
  instance_communication: optional(flag, false),
  helper_startup_timeout: nullable(integer(1, 86_400)),
  helper_shutdown_timeout: nullable(integer(1, 86_400)),
});

/**
 * Timeouts in seconds for the helper guest, a temporary guest that runs the scripts of an untrusted OS
 * definition. The startup timeout lasts until the helper has fetched the OS definition. The shutdown timeout
 * lasts from then until it has powered off.
 */
export interface HelperTimeouts {
  readonly helper_startup_timeout: number | null;
  readonly helper_shutdown_timeout: number | null;
}

/** A request to create an instance, without the source of its data. */
export interface CreateSettings extends NameChecks, HelperTimeouts {
  readonly forthcoming: boolean;
  readonly commit: boolean;
  readonly instance_communication: boolean;
  readonly name: string;
  readonly disks: readonly DiskRequest[];
  readonly nics: readonly NicRequest[];
  readonly disk_template: string | null;
  readonly hypervisor: string | null;
  readonly hvparams: Params;
  readonly beparams: Params;
  readonly osparams: Params;
  /**
   * The private and the secret OS parameters are both encrypted. The secret ones are used only for the
   * installation, and are not stored.
   */
  readonly osparams_private: Params | null;
  readonly osparams_secret: Params | null;
  readonly os_type: string | null;
  readonly force_variant: boolean;
  readonly file_storage_dir: string | null;
  readonly identify_defaults: boolean;
  readonly skein_no_nics: boolean;
  /** Set for a copy that exists only during its job. No instance policy applies to it. */
  readonly is_test_copy?: true;
  readonly skein_description?: string | null;
  readonly skein_devices?: readonly DeviceRequest[];
  /** The storage pools of an import, in place of those in the export. */
  readonly skein_pool?: string | null;
  readonly skein_pool_map?: PoolMap | null;
  readonly skein_burnin?: string | null;
  readonly project?: string | null;
  /**
   * A fixed UUID for the new instance. For example, the disaster recovery copy of another cluster's instance
   * has the UUID of its original.
   */
  readonly uuid?: string;
  /**
   * Set if the instance is restored under the UUID by which a second cluster knows it, so that its
   * replication to that cluster continues.
   */
  readonly continues_replica?: true;
  /** Set if the instance is created even if it exceeds the project's quota. */
  readonly beyond_quota?: true;
  readonly rehearsal?: Instance['rehearsal'];
  /** The identity of the removed instance that the new instance replaces. */
  readonly original_uuid?: string;
  /** The machine of the instance that this one is made from. */
  readonly machine?: MachineWish;
  readonly pnode: string | null;
  readonly snode: string | null;
  readonly group_name: string | null;
  readonly opportunistic_locking: boolean;
  readonly start: boolean;
  readonly wait_for_sync: boolean;
  readonly tags: readonly string[];
  readonly ignore_ipolicy: boolean;
  readonly conflicts_check: boolean;
}

export interface CreateParams extends CreateSettings {
  readonly data_source: DataSource;
}

/**
 * Returns the form in which an import, a clone or a restore records its request. The added fields exist only
 * because a leader of an earlier release reads them.
 */
export function recordedSettings({ data_source, ...settings }: CreateParams): CreateSettings {
  const unused = { sender: null, install: false, check_os: false, skein_disk_images: null };
  const source =
    data_source.kind === 'import'
      ? { source: data_source.from, compress: data_source.compress }
      : { source: null, compress: false, is_clone: true };
  return { ...settings, ...unused, ...source };
}

/**
 * Parses and validates the parameters of OP_INSTANCE_CREATE.
 * @throws OpError `wrong_input` if they are invalid.
 */
export function parseCreate(input: OpInput): CreateParams {
  // Ganeti's move-instance passes on the OS as it finds it, and an instance from an image has none.
  const lacks_os = input['mode'] === 'remote-import' && input['os_type'] === '';
  const { instance_name, pnode, pnode_uuid, snode, snode_uuid, skein_disk_images, ...others } = parse(
    lacks_os ? { ...input, os_type: null } : input,
  );
  const { source_handshake, source_instance_name, source_x509_ca, source_shutdown_timeout, ...most } = others;
  const { skein_images_node: files_node, skein_devices, ...common } = most;
  if (skein_devices.length > 0 && common.commit)
    throw wrongInput('a reservation keeps its devices; change them with skein instance modify --device');
  const { disks, nics, no_install, mode, src_node, src_node_uuid, src_path, compress, ...rest } = common;
  checkParameter('instance_name', checkInstanceName(instance_name));
  for (const tag of rest.tags) checkParameter('tags', checkTag(tag));
  const diskless = rest.disk_template !== null && !hasDisks(rest.disk_template);
  if (diskless && disks.length > 0)
    throw wrongInput(`the disk template diskless allows no disks, but the request has ${disks.length}`);
  const imports = mode === 'import';
  const sender = senderOf(mode, {
    source_handshake,
    source_instance_name,
    source_x509_ca,
    source_shutdown_timeout,
    compress: compress && !imports,
  });
  const src = src_node_uuid ?? src_node;
  if (!imports && (src !== null || src_path !== null))
    throw wrongInput(`${src === null ? 'src_path' : 'src_node'} is only valid for an import`);
  if ((rest.skein_pool || rest.skein_pool_map) && (!imports || rest.commit))
    throw wrongInput(
      'skein_pool and skein_pool_map are only valid for an import without commit; give each disk the parameter pool instead',
    );
  if (rest.skein_no_nics && nics.length > 0) throw wrongInput('skein_no_nics cannot be combined with nics');
  if (rest.forthcoming && rest.commit) throw wrongInput('forthcoming and commit cannot be combined');
  if (rest.forthcoming && Object.keys(rest.osparams_secret ?? {}).length > 0)
    throw wrongInput('secret OS parameters are not stored; pass them with --commit, not with --forthcoming');
  const disk_requests = disks.map(readDisk);
  for (const [at, { params: own }] of disk_requests.entries())
    refuseUnknownFields(`disk ${at}`, rest.disk_template, own);
  const adopts = disk_requests.some(({ adopt }) => adopt !== undefined);
  let data_source: DataSource = { kind: 'os' };
  if (imports) data_source = { kind: 'import', from: sourceOf(instance_name, src, src_path), compress };
  else if (sender !== null) data_source = { kind: 'remote-import', sender };
  else if (adopts) data_source = { kind: 'adoption' };
  else if (no_install)
    data_source = { kind: 'images', disk_images: skein_disk_images ?? [], ...(files_node && { files_node }) };
  const install = data_source.kind === 'os' && !diskless;
  const image = osImageIn(rest.osparams, rest.osparams_private, rest.osparams_secret);
  const disk_images = (skein_disk_images ?? []).filter((each) => each !== '');
  const wrong_image = disk_images
    .filter((each) => checkDirectory(each) !== null)
    .map(checkImageName)
    .find((verdict) => verdict !== null);
  if (wrong_image) throw wrongInput(wrong_image);
  if (disk_images.length > 0 && (data_source.kind !== 'images' || image !== ''))
    throw wrongInput(
      'skein_disk_images needs no_install and new disks, and cannot be combined with os-image',
    );
  if (files_node !== null && disk_images.length === 0)
    throw wrongInput('skein_images_node needs skein_disk_images');
  if (install && rest.os_type === null && image === '' && !rest.forthcoming && !rest.commit)
    throw wrongInput('no OS was given; use -o OS (os_type), -O os-image=IMAGE or --no-install');
  const where = { pnode: pnode_uuid ?? pnode, snode: snode_uuid ?? snode };
  checkOpportunistic(rest.opportunistic_locking, where.pnode);
  if (adopts)
    checkAdoption(disk_requests, where.pnode, mode !== 'create' || rest.forthcoming || rest.commit, image);
  if (rest.disk_template !== null) checkSecondNode({ ...where, disks: disk_requests }, rest.disk_template);
  return {
    ...rest,
    ...where,
    ...(skein_devices.length > 0 && { skein_devices }),
    data_source,
    name: instance_name,
    start: rest.start && !rest.forthcoming,
    disks: disk_requests,
    nics: (sender === null ? nics : nics.map(nicFrom)).map(readNic),
    beparams: checkBeParams(rest.beparams),
  };
}

function checkAdoption(
  disks: readonly DiskRequest[],
  pnode: string | null,
  is_special: boolean,
  image: string,
): void {
  const volumes = disks.map(({ adopt, params }) => `${params?.vg}/${adopt}`);
  if (disks.some(({ adopt }) => adopt === undefined))
    throw wrongInput('either all disks adopt a volume, or none does');
  if (new Set(volumes).size < volumes.length) throw wrongInput('two disks adopt the same volume');
  if (pnode === null) throw wrongInput('adoption needs the node that has the volumes; use -n NODE');
  if (is_special) throw wrongInput('an imported or forthcoming instance cannot adopt volumes');
  if (image !== '')
    throw wrongInput('os-image cannot be combined with adoption, because it would overwrite the volume');
}

/** @throws OpError unless a secondary node is given exactly where the disk template needs one */
export function checkSecondNode(
  { pnode, snode, disks }: Pick<CreateParams, 'pnode' | 'snode' | 'disks'>,
  disk_template: string,
): void {
  if (!isReplicated(disk_template)) {
    if (snode === null) return;
    throw wrongInput(
      `the disk template ${disk_template} has no secondary node, but ${snode} was given as one`,
    );
  }
  if ((pnode === null) !== (snode === null))
    throw wrongInput(
      `the disk template ${disk_template} needs two nodes, but only ${pnode ?? snode} was given; use -n NODE1:NODE2, or omit -n`,
    );
  if (disks.some((disk) => disk.mode === 'ro'))
    throw wrongInput(`the disk template ${disk_template} does not support read-only disks (mode=ro)`);
}
