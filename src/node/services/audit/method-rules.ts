/**
 * What the audit trail records of each API method. Only the values of the parameters that are named here,
 * or in the method's phrase in src/text/audit/phrases.ts, are stored.
 * A method that is in neither list is recorded as a change, and a test fails until it is listed.
 */

export interface MethodRule {
  readonly kind?: 'console' | 'job';
  /**
   * True if the agent may exit right after it answers. The request is then recorded before it is carried out.
   */
  readonly ends_agent?: true;
  /** The parameters that name objects. */
  readonly objects?: readonly string[];
  /** Other parameters that can never hold a secret. */
  readonly details?: readonly string[];
}

export const recorded_methods: Readonly<Record<string, MethodRule>> = {
  submit: { kind: 'job' },
  'instance.console': { kind: 'console', objects: ['instance'], details: ['attach'] },
  'instance.console-log': { kind: 'console', objects: ['instance'] },
  'acme.disable': {},
  'acme.enable': {},
  'acme.renew': {},
  'agent.stop': { ends_agent: true },
  'alert.target-add': { objects: ['name'], details: ['min_severity'] },
  'alert.target-remove': { objects: ['name'] },
  'alert.target-set': { objects: ['name'] },
  'alert.test': { objects: ['names'] },
  'api-token.add': { objects: ['name'], details: ['rights', 'role', 'expires_s'] },
  'api-token.remove': { objects: ['name'] },
  'backup.browse': { kind: 'console', objects: ['instance'], details: ['target', 'id', 'path'] },
  'backup.extract': { kind: 'console', objects: ['instance'], details: ['target', 'id', 'path'] },
  'cluster.follow': { ends_agent: true, objects: ['cluster_name'] },
  'cluster.init': {},
  'cluster.join': {},
  'cluster.leave': { ends_agent: true, details: ['force'] },
  'cluster.recover': { ends_agent: true, objects: ['cluster_name', 'off'] },
  'cluster.renumber': { details: ['force'] },
  'cluster.shutdown': { ends_agent: true, details: ['timeout_s'] },
  'config-backup.restore': { objects: ['target', 'id'], details: ['dry_run'] },
  'config-backup.set': { objects: ['target'], details: ['enabled'] },
  'filter.delete': { objects: ['uuid'] },
  'filter.set': { objects: ['uuid'], details: ['priority', 'action'] },
  'ha.arm': {},
  'ha.disarm': { details: ['for_s'] },
  'ha.lift-brake': {},
  'host.prepare-shutdown': { ends_agent: true },
  'job.archive': { details: ['jobs'] },
  'job.autoarchive': { details: ['age_s'] },
  'job.cancel': {},
  'job.hold': {},
  'job.priority': { details: ['priority'] },
  'node.bmc-remove': { objects: ['node'] },
  'node.bmc-set': {
    objects: ['node'],
    details: ['protocol', 'host', 'port', 'system', 'user', 'fingerprint', 'accept_identity'],
  },
  'node.command': { objects: ['node'] },
  'node.copy-file': { objects: ['node'], details: ['path'] },
  'node.vouch': { objects: ['node'] },
  'queue.drain': { details: ['drained'] },
  'raft.transfer': { objects: ['to'] },
  'realm.add': { objects: ['name'], details: ['valid_s'] },
  'realm.grant': { objects: ['name', 'group'], details: ['rights'] },
  'realm.remove': { objects: ['name'] },
  'realm.revoke': { objects: ['name', 'group'], details: ['rights'] },
  'realm.set': { objects: ['name'], details: ['valid_s'] },
  'realm.test': { objects: ['name'], details: ['user'] },
  'recover.word': { objects: ['node'] },
  'site.add': { objects: ['name'], details: ['expires_s', 'new_key'] },
  'site.join': { objects: ['name'] },
  'site.remove': { objects: ['name'] },
  'site.set': {
    objects: ['name', 'target'],
    details: ['paused', 'addresses', 'min_keep_s', 'keep_removed_s'],
  },
  'test.crash': {},
  'test.propose': {},
  'token.create': { objects: ['group', 'replaces'], details: ['expires_s'] },
  'token.revoke': { objects: ['id'] },
  'upload.create': { objects: ['name'], details: ['size_bytes'] },
  'upload.remove': { objects: ['id'] },
  'user.add': { objects: ['name'], details: ['rights'] },
  'user.remove': { objects: ['name'] },
  'user.set': { objects: ['name'], details: ['rights'] },
};

/**
 * The methods that are not recorded. They only read, except for `upload.append`, which continues a recorded
 * `upload.create`.
 */
export const unrecorded_methods: ReadonlySet<string> = new Set(
  `acme.status alert.list alert.target-list api-token.list audit.list backup-target.check backup-target.list backup.list
  balance.plan cluster.capacity cluster.info cluster.readiness
  cluster.time config.get evacuation.plan events filter.list firewall.check ha.protect-plan
  firewall.counters firewall.log firewall.totals
  firewall.status ha.history ha.status ha.what-if health host.check host.survey instance.choices instance.consoles
  instance.dry-start instance.why job.dry-run job.watch job.why maintenance.plan metrics.node node.log node.report
  instance.secure-boot node.check-bridges node.secure-boot devices.list
  node.vouch-look placement.cluster query query.fields query2 queue.info raft.status recover.look status
  storage.pools test.flush token.list upload.append upload.get upload.list usage usage.history user.list
  user.totp-offer realm.list config-backup.list site.list site.status site.compare`.split(/\s+/),
);

/** The rule for the parameters of all opcodes. */
export const opcode_rule: MethodRule = {
  objects: `instance_name node_name group_name network_name os_name name new_name instances nodes node_names
    target_node remote_node pnode snode firewall_name image_name object_name schedule_name snapshot_name
    source_instance_name project_name member`.split(/\s+/),
  details:
    `dry_run disk_template disk amount offline drained ignore_consistency audit_days audit_size role`.split(
      /\s+/,
    ),
};
