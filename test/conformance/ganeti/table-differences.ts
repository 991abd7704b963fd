/**
 * The intentional differences between Skein's tables and those of Ganeti 3.0. It is like differences.ts, but
 * for the findings of tables.ts.
 */
export const table_differences: readonly (readonly [pattern: RegExp, why: string])[] = [
  // Features that Skein does not have.
  [/^command gnt-(debug (wconfd|metad)|node list-drbd) \| refused/, 'no such daemons, no minors of DRBD'],
  [/^opcode OP_NODE_ADD \| refused/, 'a host joins by a token'],
  [/ hypervisor \| refuses "(chroot|lxc)"/, 'there are no such hypervisors'],
  [/ (disk_template|storage_type) \| refuses "(blockdev|ext|gluster|plain|rbd|rados)"/, 'disks are files'],

  // Input that Ganeti's tables accept, but that is useless.
  [/( storage_type|SET_PARAMS disk_template) \| refuses "diskless"/, 'no storage, and nothing to convert to'],
  [/ OP_QUERY(_FIELDS)? what \| refuses "(?!cluster|os|extstorage)/, 'its jobs answer for these three only'],
  [/ network_mode \| refuses "pool"/, 'a word for addresses, no mode'],
  [
    /^command gnt-group assign-nodes \| needs more|MULTI_ALLOC instances \| required/,
    'nothing to do without',
  ],

  // The same behavior in another form.
  [/^command gnt-cluster queue \| takes fewer/, 'drain, undrain and info are commands below it'],
  [/ compress \| default "none", ours false| osparams \| default \{\}, ours null/, 'as it is once read'],

  // Other defaults.
  [/ (name_check|ip_check|hotplug|kvm disk_discard|kvm vhost_net) \| default/, 'as from 3.1 on'],
  [/^setting kvm kernel_path \| default/, 'guests boot from disk'],
  [/^setting nic link \| default "xen-br0"/, 'the default hypervisor is kvm'],
];
