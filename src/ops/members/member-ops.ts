/**
 * The opcodes and parameters that each role allows to the members of a project (the users of a tenant).
 * Everything else is refused. The same check runs when a job is submitted, and again under its locks before
 * each opcode. The functions here have no side effects.
 */

import { os_image_param } from '../../config/instances/os-parameters.ts';
import type { OpInput } from '../../config/model.ts';
import type { Role } from '../../config/projects/project-schemas.ts';
import { instanceCreate } from '../opcodes/instance/create/instance-create.ts';
import { isObject, type Param, paramsOf, shorten } from '../params.ts';
import type { Opcode } from '../types.ts';
import * as objects from './object-rules.ts';
import { among, each, fields, type Rule, type Rules, reserved, type Scope, unavailable } from './scope.ts';
import * as settings from './setting-rules.ts';

const { all, timeout } = settings;

export interface MemberOp {
  readonly role: Role;
  /**
   * The rules for the allowed parameters. The first parameter usually names the object. It is checked first,
   * and even if it is missing.
   */
  readonly params: Rules;
  /** Whether the opcode creates an object, and so gets the parameter `project`. */
  readonly creates?: (op: OpInput) => boolean;
}

const onInstance = (params: Rules = {}): MemberOp => ({
  role: 'operator',
  params: { instance_name: objects.ownInstance, ...params },
});

const onBackup = (params: Rules): MemberOp =>
  onInstance({
    instance_name: objects.backedUpInstance,
    target: objects.usableTarget,
    ...all(['former_name', 'other_instance']),
    ...params,
  });

const tagging: MemberOp = {
  role: 'operator',
  params: { name: objects.ownInstance, kind: among('instance'), tags: each(settings.tag) },
};

const os_settings: Rules = {
  osparams: fields('the OS parameter', settings.os_rules),
  osparams_private: fields('the private OS parameter', settings.private_os_rules),
};

const instance_settings: Rules = {
  ...os_settings,
  ...all(['skein_description', 'wait_for_sync']),
  beparams: fields('the backend parameter', settings.be_rules),
  hvparams: fields('the hypervisor parameter', settings.hv_rules),
  disk_template: settings.diskTemplate,
};

const copy_settings: Rules = {
  disk_template: settings.diskTemplate,
  ...settings.pool_choice_rules,
  ...all(['default_storage']),
};

/**
 * A reinstall with an OS definition is refused, because its scripts would mount the member's disk on the
 * host. The stored image is checked too, because it may be a path or may now belong to another project.
 */
const reinstallable: Rule = (ref, scope, what) => {
  const { uuid, os, osparams } = objects.needOwn(scope, ref);
  if (os !== '') throw reserved(`the OS definition ${os}, which reinstalls this instance`);
  const given = scope.op['osparams'];
  const image = (isObject(given) ? given[os_image_param] : null) ?? osparams[os_image_param];
  if (image) objects.usableImage(image, scope, what);
  return uuid;
};

const creatable: Rule = (name, scope, what) => {
  settings.refuseBootLoader(scope.state, scope.op['hypervisor']);
  return objects.newInstanceName(name, scope, what);
};

const restoresAsNew = (op: OpInput): boolean => typeof op['new_name'] === 'string';

const restorable: Rule = (ref, scope, what) =>
  (restoresAsNew(scope.op) ? objects.backedUpInstance : objects.ownInstance)(ref, scope, what);

const newInstance: Rule = (params, scope) =>
  confine(instanceCreate, { ...scope, op: { ...Object(params), OP_ID: instanceCreate.id } });

/** The node that reads the file checks that it is an upload of the project. */
const uploadPath: Rule = (path) => {
  if (typeof path === 'string' && /^\/.*\/uploads\/[\w-]+\.data$/.test(path)) return path;
  throw reserved('a URL or a path as the source of an image; upload the file instead');
};

const rule_list = each(objects.firewallRule);

const retention: Rules = all(['keep_last', 'keep_daily', 'keep_weekly', 'keep_monthly', 'timezone']);

/** The opcodes themselves apply the project's limits on backups. */
const schedule_settings: Rules = {
  target: objects.usableTarget,
  groups: each(objects.usableNodeGroup),
  ...retention,
  ...all(['at', 'all', 'tags', 'parallel', 'paused']),
};

const onSchedule = (params: Rules = {}): MemberOp => ({
  role: 'admin',
  params: { schedule_name: objects.ownSchedule, ...params },
});

const table: Readonly<Record<string, MemberOp>> = {
  OP_INSTANCE_CREATE: {
    ...onInstance({
      instance_name: creatable,
      ...instance_settings,
      ...all(['hypervisor', 'no_install', 'start']),
      mode: among('create'),
      disks: each(settings.newDisk),
      skein_disk_images: each((image, ...rest) =>
        image === '' ? image : objects.usableImage(image, ...rest),
      ),
      nics: each(settings.newNic),
      skein_devices: each(settings.newDevice),
      tags: each(settings.tag),
      group_name: objects.usableNodeGroup,
    }),
    creates: () => true,
  },
  // Only a dry run is allowed, which Terraform uses for planning. A real run would submit child jobs that are
  // not restricted to the project.
  OP_INSTANCE_MULTI_ALLOC: {
    role: 'operator',
    params: { dry_run: among(true), instances: each(newInstance) },
  },
  OP_INSTANCE_SET_PARAMS: onInstance({
    ...instance_settings,
    ...all(['runtime_mem', 'hotplug', 'hotplug_if_possible', 'skein_enroll_certificates']),
    disks: settings.diskChanges,
    nics: settings.nicChanges,
    skein_devices: settings.deviceChanges,
  }),
  OP_INSTANCE_CLONE: onInstance({
    new_name: objects.newInstanceName,
    disk_template: settings.diskTemplate,
    ...settings.pool_choice_rules,
    ...all(['snapshot_name', 'start', 'freeze', 'wait_for_sync']),
  }),
  OP_INSTANCE_RENAME: onInstance({ new_name: objects.newInstanceName }),
  OP_INSTANCE_REINSTALL: onInstance({ instance_name: reinstallable, ...os_settings }),
  OP_INSTANCE_STARTUP: onInstance(),
  OP_INSTANCE_SHUTDOWN: onInstance({ timeout }),
  OP_INSTANCE_REBOOT: onInstance({ shutdown_timeout: timeout, ...all(['reboot_type']) }),
  OP_INSTANCE_REMOVE: onInstance({
    shutdown_timeout: timeout,
    ...all(['skein_if_created_by', 'skein_if_unused']),
  }),
  OP_INSTANCE_EJECT: onInstance(),
  OP_INSTANCE_GROW_DISK: onInstance(all(['disk', 'amount', 'absolute', 'wait_for_sync'])),
  // A rate limit is not allowed, because a slow move would hold the lock of its node for days.
  OP_INSTANCE_MOVE_DISK: onInstance({ ...all(['disks']), pool: settings.usablePool }),
  OP_DISK_REMOVE: { role: 'operator', params: { disk: objects.ownDisk } },
  OP_TAGS_SET: tagging,
  OP_TAGS_DEL: tagging,
  OP_SNAPSHOT_CREATE: onInstance(all(['snapshot_name', 'description', 'freeze'])),
  OP_SNAPSHOT_ROLLBACK: onInstance(all(['snapshot_name'])),
  OP_SNAPSHOT_REMOVE: onInstance(all(['snapshot_name'])),
  OP_BACKUP_CREATE: onInstance({ target: objects.usableTarget, ...all(['full']) }),
  OP_BACKUP_DELETE: onBackup(all(['ids'])),
  OP_BACKUP_VERIFY: onBackup({ ...copy_settings, ...all(['id', 'boot']), boot_timeout: timeout }),
  OP_BACKUP_RESTORE: {
    ...onBackup({
      instance_name: restorable,
      new_name: objects.newInstanceName,
      ...copy_settings,
      ...all(['id', 'no_nics', 'new_addresses', 'disk_map']),
    }),
    creates: restoresAsNew,
  },
  OP_BACKUP_PRUNE: {
    role: 'admin',
    params: {
      instance_name: objects.backedUpInstance,
      target: objects.usableTarget,
      ...retention,
      ...all(['preview']),
    },
  },
  OP_BACKUP_SCHEDULE_ADD: {
    ...onSchedule({ ...all(['schedule_name']), ...schedule_settings }),
    creates: () => true,
  },
  OP_BACKUP_SCHEDULE_SET_PARAMS: onSchedule(schedule_settings),
  OP_BACKUP_SCHEDULE_RUN: onSchedule(),
  OP_BACKUP_SCHEDULE_REMOVE: onSchedule(),
  OP_IMAGE_ADD: {
    role: 'admin',
    params: { source: uploadPath, ...all(['image_name', 'node_name', 'checksum']) },
    creates: () => true,
  },
  OP_IMAGE_REMOVE: { role: 'admin', params: { image_name: objects.ownImage } },
  OP_FIREWALL_ADD: {
    role: 'admin',
    params: { ...all(['firewall_name', 'description']), allow: rule_list, drop: rule_list },
    creates: () => true,
  },
  OP_FIREWALL_SET_PARAMS: {
    role: 'admin',
    params: {
      firewall_name: objects.ownSecurityGroup,
      ...all(['description', 'remove_allow', 'remove_drop']),
      ...all(['allow', 'drop', 'add_allow', 'add_drop'], rule_list),
    },
  },
  OP_FIREWALL_REMOVE: { role: 'admin', params: { firewall_name: objects.ownSecurityGroup } },
  OP_PROJECT_GRANT: { role: 'admin', params: { project_name: ownProject, ...all(['member', 'role']) } },
};

export const member_ops: ReadonlyMap<string, MemberOp> = new Map(Object.entries(table));

function ownProject(name: unknown, { project }: Scope): unknown {
  if (name === project.name) return name;
  throw unavailable('access to the project', name);
}

/**
 * Returns whether a value is empty or the parameter's default. Clients also send parameters that the user has
 * not set.
 */
function isDefault(param: Param<unknown> | undefined, value: unknown): boolean {
  if (param === undefined) return false;
  const is_empty = typeof value === 'object' && Object.keys(value ?? {}).length === 0;
  return is_empty || (param.fallback !== undefined && param.read(value) === param.fallback);
}

/**
 * Checks an opcode against the rules for project members, and returns it in the form in which it is
 * submitted. It does not check the member's role.
 * @throws OpError
 */
export function confine(opcode: Opcode<unknown>, scope: Scope): OpInput {
  const { OP_ID, project, ...given } = scope.op;
  const allowed = member_ops.get(OP_ID);
  if (allowed === undefined) throw reserved(OP_ID);
  ownProject(project ?? scope.project.name, scope);
  const rules = {
    ...allowed.params,
    ...all(['dry_run', 'comment', 'skein_if_primary'].filter((key) => !(key in allowed.params))),
  };
  const confined: Record<string, unknown> = {};
  for (const [at, [key, rule]] of Object.entries(rules).entries())
    if (at === 0 || given[key] != null) confined[key] = rule(given[key], scope, `the parameter ${key}`);
  const params = new Map(Object.entries(paramsOf(opcode)));
  for (const [key, value] of Object.entries(given))
    if (value !== undefined && !Object.hasOwn(rules, key) && !isDefault(params.get(key), value))
      throw reserved(`the parameter ${shorten(key)}`);
  return { OP_ID, ...confined, ...(allowed.creates?.(scope.op) && { project: scope.project.name }) };
}
