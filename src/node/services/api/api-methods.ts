/**
 * Every method of the local API. Reads are linearizable: the leader confirms an index by a quorum round begun
 * after the request, and the answer comes from this host's own replica once it has applied it.
 */

import { ApiFailure, type ApiHandler } from '../../base/api/api-server.ts';
import { bindMethods } from '../../base/api/method.ts';
import type { Member } from '../../base/member-types.ts';
import type { MemberFile } from '../../cluster/membership/member-file.ts';
import { renumber_methods } from '../../cluster/membership/renumber.ts';
import { recover_methods, superseded_next, supersededText } from '../../cluster/recovery/recover-api.ts';
import { shutdown_methods } from '../../cluster/shutdown/api-methods.ts';
import { config_backup_methods } from '../../local/backups/config/methods.ts';
import { backup_file_methods } from '../../local/backups/file-methods.ts';
import { backup_methods } from '../../local/backups/methods.ts';
import { backup_target_methods } from '../../local/backups/target-methods.ts';
import { site_methods } from '../../local/sites/site-methods.ts';
import { site_status_methods } from '../../local/sites/status/status-methods.ts';
import { acme_methods } from '../acme/acme-methods.ts';
import { alert_methods } from '../alerts/alert-methods.ts';
import { audit_methods } from '../audit/audit-methods.ts';
import { health_methods } from '../health/health-methods.ts';
import { usage_methods } from '../monitor/usage-methods.ts';
import { query_methods } from '../query/methods.ts';
import { realm_methods } from '../sign-on/realm-methods.ts';
import { api_token_methods } from './methods/api-token-methods.ts';
import { bmc_methods } from './methods/bmc-methods.ts';
import { bridge_methods } from './methods/bridge-methods.ts';
import { console_methods } from './methods/console-methods.ts';
import { test_methods } from './methods/debug-methods.ts';
import { device_methods } from './methods/device-methods.ts';
import { firewall_methods } from './methods/firewall-methods.ts';
import { ha_methods } from './methods/ha-methods.ts';
import { host_methods } from './methods/host-methods.ts';
import { instance_methods } from './methods/instance-methods.ts';
import { job_methods } from './methods/job-methods.ts';
import { log_methods } from './methods/log-methods.ts';
import { membership_methods } from './methods/membership-methods.ts';
import { queue_methods } from './methods/queue-methods.ts';
import { raft_methods } from './methods/raft-methods.ts';
import { remote_methods } from './methods/remote-methods.ts';
import { report_methods } from './methods/report-methods.ts';
import { secure_boot_methods } from './methods/secure-boot-methods.ts';
import { storage_methods, storageDeps } from './methods/storage-methods.ts';
import { support_methods } from './methods/support-methods.ts';
import { token_methods } from './methods/token-methods.ts';
import { upload_methods } from './methods/upload-methods.ts';
import { user_methods } from './methods/user-methods.ts';
import { protect_methods } from './protect/protect-methods.ts';

/**
 * The groups of methods whose only dependency is the `Member` object, which is this node's part in its
 * cluster.
 */
const member_methods = {
  ...query_methods,
  ...audit_methods,
  ...acme_methods,
  ...backup_file_methods,
  ...backup_methods,
  ...backup_target_methods,
  ...config_backup_methods,
  ...site_methods,
  ...upload_methods,
  ...report_methods,
  ...queue_methods,
  ...remote_methods,
  ...job_methods,
  ...token_methods,
  ...api_token_methods,
  ...user_methods,
  ...realm_methods,
  ...bmc_methods,
  ...device_methods,
  ...console_methods,
  ...secure_boot_methods,
  ...firewall_methods,
  ...ha_methods,
  ...protect_methods,
  ...instance_methods,
  ...raft_methods,
  ...renumber_methods,
  ...shutdown_methods,
  ...support_methods,
  ...bridge_methods,
  ...test_methods,
};

/**
 * All methods. Those outside of `member_methods` are bound by the part of the agent that has their
 * dependencies.
 */
export const api_methods = {
  ...member_methods,
  ...storage_methods,
  ...usage_methods,
  ...health_methods,
  ...site_status_methods,
  ...alert_methods,
  ...host_methods,
  ...log_methods,
  ...membership_methods,
  ...recover_methods,
};

export function memberMethods(member: Member): ReadonlyMap<string, ApiHandler> {
  return new Map([
    ...bindMethods(member_methods, member),
    ...bindMethods(storage_methods, storageDeps(member)),
  ]);
}

/** Returns the handlers for a host that is not in a cluster. They refuse every method that needs one. */
export function withoutCluster(superseded: () => MemberFile | null): ReadonlyMap<string, ApiHandler> {
  const refuse: ApiHandler = async () => {
    const stood = superseded();
    if (stood) throw new ApiFailure('refused', supersededText(stood), superseded_next);
    throw new ApiFailure(
      'no-cluster',
      'this host is not in a cluster',
      'skein cluster init --help, or skein join TOKEN',
    );
  };
  const refused = Object.entries(api_methods).filter(([, { needs_cluster }]) => needs_cluster);
  return new Map(refused.map(([name]) => [name, refuse]));
}
