/** The part of `skein setup` that creates the cluster, or changes the parameters of an existing one. */
import { isDeepStrictEqual } from 'node:util';
import { hasDisks, isPoolEnabled, isShared, isTemplateName } from '../../../src/config/disk-templates.ts';
import { hypervisorHas } from '../../../src/config/hypervisors/index.ts';
import type { Finding } from '../../../src/drivers/host/host-check.ts';
import { default_host_settings } from '../../../src/node/base/api/api-data.ts';
import { ipolicyOf } from '../../options/ipolicy-options.ts';
import type { Row } from '../../output/fields.ts';
import { CliError, usageError } from '../../runtime/exit-status.ts';
import type { Session } from '../../runtime/session.ts';
import type { InitSettings } from '../cluster/init-settings.ts';
import { findingLines, hostFindings } from '../node/host.ts';
import { reconnectOps } from './network-part.ts';
import {
  checkDirectory,
  forEmulation,
  hostSettings,
  labOf,
  newClusterSettings,
  requestedParameters,
} from './new-cluster.ts';
import { runJob } from './run-job.ts';
import type { Part, SetupOptions, Survey } from './setup-options.ts';

/** The rows of the cluster that this host is already in. */
export interface Existing {
  readonly cluster: Row;
  readonly node: Row;
}

/** Prints the problems that this host has with these settings, and throws if it could not run guests. */
async function checkHost(
  session: Session,
  settings: InitSettings,
  survey: Survey,
): Promise<readonly Finding[]> {
  const { mode = 'bridged', link = default_host_settings.bridge } = settings.nicparams;
  const cluster = { enabled_disk_templates: settings.enabled_disk_templates.filter(isTemplateName) };
  const findings = await hostFindings(session, {
    bridge: mode === 'bridged' ? link : null,
    primary_ip: settings.primary_ip ?? '',
    file_storage_dir: isPoolEnabled(cluster, 'file-dir') ? settings.file_storage_dir : null,
    shared_file_storage_dir: isPoolEnabled(cluster, 'shared-dir') ? settings.shared_file_storage_dir : null,
    share_is_optional: false,
    shared_disks: cluster.enabled_disk_templates.some((name) => isShared(name) && hasDisks(name)),
    qemu: settings.enabled_hypervisors.some((name) => hypervisorHas(name, 'qemu')),
  });
  // A lab also runs on machines that would be no good hosts, so only its own settings count there.
  const counts = (check: string): boolean =>
    labOf(survey) === null || ['bridge', 'file storage'].includes(check);
  const problems = findings.filter(({ check, status }) => status !== 'ok' && counts(check));
  // Long instructions come last, where the reader sees them.
  for (const finding of problems.toSorted(
    (a, b) => Number('instructions' in a) - Number('instructions' in b),
  ))
    session.terminal.err(`${findingLines(finding).join('\n')}\n`);
  if (problems.some(({ status }) => status === 'error'))
    throw new CliError(
      'this host is not ready, so nothing was changed',
      'the same command, after you have fixed each error above',
    );
  return findings;
}

/** Returns the settings of a new cluster, once this host has passed its check with them. */
export async function checkedSettings(
  session: Session,
  options: SetupOptions,
  survey: Survey,
): Promise<InitSettings> {
  const lab = labOf(survey);
  const usual = hostSettings(survey, options.primaryIp).shared_file_storage_dir;
  const { sharedFileStorageDir: directory = usual } = options;
  checkDirectory(directory, null);
  const has_share = lab
    ? directory === usual
    : (await session.call('host.survey', { directory })).is_on_share;
  const settings = newClusterSettings(options, survey, has_share);
  const enabled_disk_templates = settings.enabled_disk_templates.filter(isTemplateName);
  if (isPoolEnabled({ enabled_disk_templates }, 'shared-dir')) checkDirectory(directory, lab);
  else if (options.sharedFileStorageDir !== undefined && !has_share)
    session.terminal.err(
      `No share is mounted at ${directory}, so disks on shared storage are not enabled.\n`,
    );
  checkDirectory(settings.file_storage_dir, lab);
  const findings = await checkHost(session, settings, survey);
  return findings.some(({ check, status }) => check === 'kvm' && status !== 'ok')
    ? forEmulation(settings)
    : settings;
}

export function createCluster(
  session: Session,
  cluster_name: string,
  node_name: string,
  settings: InitSettings,
): Part {
  return async () => {
    const { primary_ip } = await session.call('cluster.init', { ...settings, cluster_name, node_name });
    return [`Created cluster ${cluster_name} on ${node_name} (${primary_ip}).`];
  };
}

/** Whether a parameter already has the wanted value. Of an object, only the wanted keys are compared. */
function hasValue(current: unknown, wanted: unknown): boolean {
  if (typeof wanted !== 'object' || wanted === null || Array.isArray(wanted))
    return isDeepStrictEqual(current, wanted);
  return Object.entries(wanted).every(([key, value]) => hasValue(Reflect.get(Object(current), key), value));
}

/** @throws CliError if the options differ from a name or an address, which only other commands can change */
export function changeCluster(
  session: Session,
  options: SetupOptions,
  { cluster, node }: Existing,
  survey: Survey,
): Part {
  const { master_ip, ...parameters } = requestedParameters(options);
  const fixed: readonly (readonly [option: string, wanted: unknown, current: unknown, command: string])[] = [
    ['--node-name', options.nodeName?.toLowerCase(), node.name, 'skein node rename --help'],
    ['--primary-ip', options.primaryIp, node.pip, 'skein node modify --help'],
    ['--secondary-ip', options.secondaryIp, node.sip, 'skein node modify --help'],
    ['--master-ip', master_ip, cluster.master_ip, 'skein cluster rename --help'],
  ];
  for (const [option, wanted, current, command] of fixed)
    if (wanted !== undefined && wanted !== current)
      throw usageError(
        `${option} is ${current || 'not set'} in this cluster, and setup cannot change it`,
        command,
      );
  const changes = Object.entries({ ...parameters, ipolicy: ipolicyOf(options) }).filter(
    ([name, value]) => value !== undefined && !hasValue(cluster[name], value),
  );
  for (const [name, value] of changes)
    if (name.endsWith('_dir')) checkDirectory(String(value), labOf(survey));
  return async () => {
    if (changes.length === 0) return [];
    const { link = default_host_settings.bridge } = cluster.nicparams as Readonly<Record<string, string>>;
    const reconnect = await reconnectOps(session, link, options.bridge ?? link);
    await runJob(session, [{ OP_ID: 'OP_CLUSTER_SET_PARAMS', ...Object.fromEntries(changes) }, ...reconnect]);
    return [
      `Changed the cluster parameters: ${changes.map(([name]) => name).join(', ')}.`,
      ...(reconnect.length > 0 ? [`Connected the network default to ${options.bridge}.`] : []),
    ];
  };
}
