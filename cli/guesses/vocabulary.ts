/**
 * The words from which Proxmox, Incus, LXD, libvirt and Docker build their commands. Each key is a meaning,
 * and its value lists the other words for it. A word may be both a noun and a verb:
 * `pvesm free` removes a disk.
 */

const nouns = {
  instance: 'vm guest domain dom container ct qm pct resource',
  cluster: 'pvecm admin datacenter',
  node: 'host member pvenode sysinfo capabilities freecell',
  hostname: '',
  all: '',
  pool: 'storage pvesm datastore',
  disk: 'volume vol block blk drive content alloc free path rescan',
  device: 'dev',
  nic: 'interface if',
  'host-interface': 'iface bridge',
  network: 'net subnet sdn',
  address: 'addr ip lease dhcp allocation',
  forward: 'nat',
  firewall: 'nwfilter acl fw',
  snapshot: 'snap',
  backup: 'vzdump',
  checkpoint: '',
  'file-system': 'fsfreeze fsthaw',
  tuning: 'numa emulator iothread sched compcache postcopy',
  image: 'img rmi appliance pveam',
  cdrom: 'media iso cd dvd',
  template: 'publish',
  profile: '',
  memory: 'mem ram balloon',
  cpu: 'vcpu core',
  pinning: 'pin',
  limit: 'tune iotune throttle',
  'migration-speed': 'speed downtime bandwidth',
  usage: 'stat metric perf top',
  description: 'desc title note metadata',
  'cloud-init': 'cloudinit cloud sshkey',
  agent: 'exec shell ssh enter cmd',
  password: 'passwd',
  file: 'cp transfer sftp',
  screen: 'vnc spice display screenshot send',
  console: 'tty serial terminal',
  log: 'journal syslog',
  event: 'monitor wait',
  job: 'task operation',
  lock: 'unlock',
  'saved-state': 'pause suspend save managedsave hibernate freeze',
  autostart: 'onboot',
  ha: '',
  group: '',
  rule: 'affinity',
  maintenance: '',
  quorum: 'expected qdevice vote',
  certificate: 'cert',
  token: 'trust',
  user: 'pveum',
  role: 'permission',
  project: '',
  realm: '',
  remote: '',
  replication: 'pvesr',
  alert: 'warning',
  tag: 'label',
  version: 'pveversion',
} as const;

const verbs = {
  list: 'ls ps',
  info: 'show get status state describe inspect current pending count uuid id name path',
  add: 'create new define init alloc build begin vzdump',
  remove: 'delete del rm undefine purge leave free rmi',
  modify: 'set edit update change unset',
  rename: '',
  attach: 'plug hotplug insert assign',
  detach: 'unplug unlink eject',
  move: 'mv relocate migrate',
  copy: 'clone',
  resize: 'grow extend expand',
  start: 'startup boot resume unpause wakeup',
  stop: 'shutdown kill poweroff halt',
  // It deletes in Proxmox, but only stops in libvirt.
  destroy: '',
  reboot: 'restart',
  reset: '',
  restore: 'revert rollback uncordon',
  rebuild: 'reinstall',
  import: 'upload',
  export: 'download',
  pull: '',
  find: 'search scan available',
  run: 'launch',
  join: '',
  enable: '',
  disable: '',
  drain: 'evacuate cordon',
  cancel: 'abort',
  prune: '',
  revoke: '',
  login: 'connect',
} as const;

export type Noun = keyof typeof nouns;
export type Verb = keyof typeof verbs;

/** These ask for information, unless there is a verb too: compare `config` with `config set`. */
const settings = 'config configuration xml property';
const fillers =
  'as max key dump nfs cifs lvm iscsi zfs source virsh incus lxc lxd docker qemu manager crm command proxy pm ovf';
/** libvirt puts this before words that are not listed here. */
const prefix = /^(dom(blk|if)?|block|vcpu)/;

export interface Meaning {
  readonly nouns: readonly Noun[];
  readonly verbs: readonly Verb[];
  /** The verb that the words imply if they have none, as `config` and `nodes` do. */
  readonly implied: Verb | undefined;
  /** False if a part of the word is unknown, and so may change what the others mean. */
  readonly is_complete: boolean;
}

function meanings<K extends string>(table: Readonly<Record<K, string>>, word: string): readonly K[] {
  return (Object.keys(table) as K[]).filter((key) => key === word || table[key].split(' ').includes(word));
}

const nounsOf = (word: string): readonly Noun[] => [
  ...new Set(
    [word, word.replace(/s$/, ''), word.replace(/(?<=s)es$/, '')].flatMap((form) => meanings(nouns, form)),
  ),
];

const isKnown = (word: string): boolean =>
  word.length > 1 &&
  (nounsOf(word).length > 0 ||
    meanings(verbs, word).length > 0 ||
    `${settings} ${fillers}`.split(' ').includes(word));

/** No command of those tools is longer, and the limit keeps the search short. */
const max_length = 32;

/** Splits text such as `delsnapshot` into known words, the longest first. Returns null if that fails. */
function split(text: string): readonly string[] | null {
  if (text === '') return [];
  if (text.length > max_length) return null;
  for (let end = text.length; end > 1; end--) {
    const rest = isKnown(text.slice(0, end)) ? split(text.slice(end)) : null;
    if (rest !== null) return [text.slice(0, end), ...rest];
  }
  return null;
}

function impliedBy(parts: readonly string[]): Verb | undefined {
  if (parts.some((part) => settings.split(' ').includes(part))) return 'info';
  const isPlural = (part: string): boolean => nounsOf(part).length > meanings(nouns, part).length;
  return parts.some(isPlural) ? 'list' : undefined;
}

/** Returns what the words of a command line mean together, in any order. */
export function meaningOf(typed: readonly string[]): Meaning {
  const pieces = typed.flatMap((word) => word.toLowerCase().replace('cloud-init', 'cloudinit').split(/[-_]/));
  const parts = pieces.flatMap((piece) => split(piece) ?? split(prefix.exec(piece)?.[0] ?? '')!);
  return {
    nouns: [...new Set(parts.flatMap(nounsOf))],
    verbs: [...new Set(parts.flatMap((part) => meanings(verbs, part)))],
    implied: impliedBy(parts),
    is_complete: pieces.every((piece) => split(piece) !== null),
  };
}
