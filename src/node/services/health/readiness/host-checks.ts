/** The checks of readiness that concern the hosts. A host without a current answer never passes. Pure. */
import { burnin_passed_tag } from '../../../../config/burnin/names.ts';
import { isShared, templateOf } from '../../../../config/disk-templates.ts';
import { timeOnlyReason } from '../../../../config/ha/fencing.ts';
import { tooFewHosts, tooSmallPool } from '../../../../config/ha/protected.ts';
import { cpuPools, wantsHostCpu } from '../../../../config/hypervisors/common-cpu.ts';
import { hypervisorHas } from '../../../../config/hypervisors/index.ts';
import type { Node } from '../../../../config/model.ts';
import { fillHvParams } from '../../../../config/params.ts';
import { shellWord } from '../../../../text/escape.ts';
import { named } from '../../../../text/names.ts';
import { counted } from '../../../../text/quantities.ts';
import { type Facts, reportOf } from '../../problems/facts.ts';
import { cpuWarnings } from '../../problems/kinds/cluster/cpus.ts';
import { essentialVoters } from '../../problems/kinds/cluster/redundancy.ts';
import { sentence } from '../../problems/problem.ts';
import { type Check, done, firstProblem, missing, notNeeded, problemOfKind, unknown } from './check.ts';
import type { Verdict } from './readiness-types.ts';

export const guestHosts = ({ state }: Facts): readonly Node[] =>
  state
    .list('nodes')
    .filter(({ vm_capable }) => vm_capable)
    .sort((a, b) => (a.name < b.name ? -1 : 1));

const qemuOf = ({ cluster }: Facts): string | undefined =>
  cluster.enabled_hypervisors.find((name) => hypervisorHas(name, 'qemu'));

/** This is stricter than the health report, which gives a silent host more time before it complains. */
function isSilent(facts: Facts, node: Node): boolean {
  const report = reportOf(facts, node);
  return report === undefined || report.age_ms > 3 * Math.max(1_000, facts.cluster.ha.renew_ms);
}

/** Returns `unknown` if one of the nodes is down or lacks the result, and otherwise null. */
export function unchecked(
  facts: Facts,
  nodes: readonly Node[],
  hasResult: (node: Node) => boolean = () => true,
): Verdict | null {
  const silent = nodes.filter((node) => isSilent(facts, node));
  if (silent.length > 0) return unknown(`There is no report from ${named(silent)}.`, 'skein node list');
  const lacking = nodes.filter((node) => !hasResult(node));
  return lacking.length === 0
    ? null
    : unknown(`There is no current result from ${named(lacking)}.`, 'skein cluster verify');
}

function unprobed(facts: Facts): Verdict | null {
  return unchecked(facts, facts.state.list('nodes'), (node) => {
    const checked = reportOf(facts, node)?.probes?.checked;
    return checked !== undefined && !Object.values(checked).includes(null);
  });
}

export const checkHosts: Check = (facts) => {
  if (facts.leader === null) return problemOfKind(facts, 'quorum-lost')!;
  const nodes = facts.state.list('nodes');
  const away = nodes.filter((node) => isSilent(facts, node));
  if (away.length > 0)
    return missing(`These hosts are unreachable or offline: ${named(away)}.`, 'skein node list');
  const capable = nodes.filter(({ master_capable }) => master_capable).length;
  if (tooFewHosts(nodes) !== '')
    return missing(
      `Automatic failover needs three hosts that can vote, and the cluster has ${capable}.`,
      'skein node add',
    );
  if (tooSmallPool(facts.cluster) !== '')
    return missing('Only one host votes.', 'skein cluster modify --candidate-pool-size 3');
  const essential = essentialVoters(facts).map(({ node }) => node);
  if (essential.length > 0) return missing(`The quorum depends on ${named(essential)}.`, 'skein raft status');
  return done(`${counted(nodes.length, 'host')} are up, and the quorum survives the loss of one.`);
};

export const checkKvm: Check = (facts) => {
  const qemu = qemuOf(facts);
  if (qemu === undefined) return notNeeded('The cluster does not use this hypervisor.');
  const hosts = guestHosts(facts);
  const accelOf = (node: Node): string | undefined => reportOf(facts, node)?.accelerator?.accel;
  const emulating = hosts.filter((node) => accelOf(node) === 'tcg');
  if (emulating.length > 0)
    return missing(
      `KVM does not work on ${named(emulating)}, so guests are slow. Find the cause there.`,
      'skein host check',
    );
  if (facts.cluster.hvparams[qemu]?.['kvm_flag'] === 'disabled')
    return missing(
      'KVM is turned off, so guests are slow.',
      `skein cluster modify -H ${qemu}:kvm_flag=enabled`,
    );
  return (
    firstProblem(facts.problems.filter(({ id, subject }) => id === `host-changed/${subject.name}/kvm`)) ??
    unchecked(facts, hosts, (node) => accelOf(node) === 'kvm') ??
    done('KVM works on every host.')
  );
};

export const checkClocks: Check = (facts) => {
  const { setups } = facts;
  const nodes = facts.state.list('nodes');
  const adrift = nodes.filter(({ uuid }) => (setups.get(uuid)?.clock.status ?? 'ok') !== 'ok');
  if (adrift[0] !== undefined)
    return missing(
      `No time service confirms the clock of ${named(adrift)}. Set one up there.`,
      setups.get(adrift[0].uuid)!.clock.fix,
    );
  return (
    problemOfKind(facts, 'clock-wrong') ??
    unchecked(facts, nodes, ({ uuid }) => setups.has(uuid)) ??
    done('All clocks are synchronized.')
  );
};

/** A mount would hide the disks that a host already has, so they must leave first. */
function ownFileSystem(facts: Facts, crowded: readonly Node[]): Verdict {
  const directory = facts.cluster.file_storage_dir;
  const problem = `On ${named(crowded)}, the guests' disks can fill the file system that holds the cluster's state.`;
  if (facts.state.count('disks') === 0)
    return missing(
      `${problem} Mount another one there, and add it to /etc/fstab.`,
      `mount DEVICE ${shellWord(directory)}`,
    );
  if (guestHosts(facts).length < 2)
    return missing(
      `${problem} Add a host that can take the guests, so that this one can be emptied.`,
      'skein node add',
    );
  const { name } = crowded[0]!;
  return missing(
    `${problem} Empty one host at a time. When its ${directory} holds no disks, delete the marker .skein-pool-default-dir in it and mount a file system there. Then mark that, and undrain the node.`,
    `skein node drain ${name}`,
    `skein node evacuate --secondary-only ${name}`,
    `skein storage pool mark default-dir ${name}`,
    `skein node undrain ${name}`,
  );
}

export const checkStorage: Check = (facts) => {
  const problem = problemOfKind(
    facts,
    'storage-failing',
    'storage-unusable',
    'storage-full',
    'pool-nearly-full',
    'directory-nearly-full',
    'instance-disk-full',
    'writes-at-risk',
    'replicas-differ',
  );
  if (problem !== null) return problem;
  const hosts = guestHosts(facts);
  const sharesSpace = ({ uuid }: Node): boolean | null => facts.setups.get(uuid)?.disks_share_space ?? null;
  const crowded = hosts.filter(sharesSpace);
  if (crowded.length > 0) return ownFileSystem(facts, crowded);
  return (
    unchecked(facts, hosts, (node) => sharesSpace(node) === false) ??
    unprobed(facts) ??
    done("There is free space, and disks cannot crowd out the cluster's state.")
  );
};

export const checkCpus: Check = (facts) => {
  const hypervisor = qemuOf(facts);
  if (hypervisor === undefined) return notNeeded('Skein compares processors only for KVM.');
  const hosts = guestHosts(facts);
  const groups = [...Map.groupBy(hosts, ({ group }) => group).values()].map(cpuPools);
  const apart = groups.flatMap((pools) => pools[1]?.nodes ?? []);
  if (apart.length > 0)
    return missing(
      `Guests cannot migrate to ${named(apart.map((name) => ({ name })))}, whose CPU vendor or accelerator differs from the rest of the group.`,
      'skein group add GROUP',
      `skein group assign-nodes GROUP ${apart.join(' ')}`,
    );
  const differ = groups.flat().some(({ limited_by }) => limited_by.length > 0);
  if (differ && wantsHostCpu(fillHvParams(facts.cluster, { hypervisor, os: '', hvparams: {} })))
    return missing(
      'The hosts have different CPUs, so migrations can fail. Choose a common model, and restart the guests.',
      `skein cluster modify -H ${hypervisor}:cpu_type=common`,
    );
  const lacking = unchecked(facts, hosts, ({ cpu_support = [] }) => cpu_support.length > 0);
  if (lacking !== null) return lacking;
  const [warning] = cpuWarnings(facts.state);
  if (warning)
    return missing(
      sentence(`Group ${warning[0]}`, warning[1][0]!),
      'skein instance modify -H cpu_type=common INSTANCE',
    );
  return done(
    differ
      ? "The CPUs differ, but new guests do not use their host's own model."
      : 'The CPUs in each group match.',
  );
};

export const checkPorts: Check = (facts) =>
  problemOfKind(facts, 'path-failing', 'network-failing', 'link-missing') ??
  unprobed(facts) ??
  done("The hosts' tests of ports, bridges and shares pass.");

/** Ceph shuts the old writer out by itself. Other shared storage would accept the writes of two guests. */
const needsWatchdog = (template: string): boolean =>
  isShared(template) && templateOf(template).pool !== 'ceph-pool';

export const checkWatchdogs: Check = (facts) => {
  const hosts = guestHosts(facts);
  const lacking = hosts.filter((node) => timeOnlyReason(node) !== '');
  const [first] = lacking;
  if (first === undefined) return unchecked(facts, hosts) ?? done('Every host has a tested watchdog.');
  const templates = [
    ...facts.cluster.enabled_disk_templates.slice(0, 1),
    ...facts.guests.map(({ instance }) => instance.disk_template),
  ];
  const at_risk = templates.find(needsWatchdog);
  if (at_risk === undefined) return notNeeded('A frozen host cannot damage the kinds of disks in use.');
  const { name, watchdog } = first;
  const text = `There is no tested watchdog on ${named(lacking)}, so a frozen host could damage ${at_risk} disks.`;
  if (!watchdog?.identity)
    return missing(
      `${text} On ${name}, load its driver: ipmi_watchdog with a BMC, and otherwise iTCO_wdt (Intel) or sp5100_tco (AMD).`,
      'modprobe DRIVER && echo DRIVER > /etc/modules-load.d/watchdog.conf',
      'systemctl mask sleep.target suspend.target hibernate.target hybrid-sleep.target',
      `skein node drain ${name} && systemctl restart skeind`,
    );
  if (watchdog.time_only !== '')
    return missing(
      `${text} ${sentence(`On ${name}`, timeOnlyReason(first))} Find the remedy there.`,
      'skein host check',
    );
  return missing(
    `${text} The test resets ${name}, so run it from another host.`,
    ...['drain', 'evacuate --secondary-only', 'fence-test', 'undrain'].map(
      (verb) => `skein node ${verb} ${name}`,
    ),
  );
};

export const checkBurnin: Check = (facts) => {
  const untested = guestHosts(facts).filter(({ tags }) => !tags.includes(burnin_passed_tag));
  return untested.length === 0
    ? done('Every host has passed a burn-in.')
    : missing(`No passed burn-in is recorded for ${named(untested)}.`, 'skein cluster burnin');
};

/** Catches every problem that has no check of its own, so that a cluster with one is never called ready. */
export const checkHealth: Check = (facts) => {
  if (facts.problems.length > 0) return missing('The health checks report a problem.', 'skein alert list');
  return unprobed(facts) ?? done('The health checks find no problem.');
};
