/** The settings of the block `provider "skein"`, and the connection that they configure. */

import { createRemoteClient } from '../cli/remote/client.ts';
import { readCaFile, remoteSettings } from '../cli/remote/settings.ts';
import { openSession, type Session } from './cluster/session.ts';
import { type Attributes, flag, integer, list, text, type Values, validate } from './model/attributes.ts';

export const provider_attributes: Attributes = {
  remote: text(
    'A remote of `skein remote add`, whose nodes, CA and login are used. The default is `SKEIN_REMOTE`.',
  ),
  endpoints: list('Nodes to try in turn, as `HOST` or `HOST:PORT`. The default is `SKEIN_ENDPOINTS`.'),
  token: text('An API token. The default is `SKEIN_API_TOKEN`.', { sensitive: true }),
  ca_file: text(
    "A file with the cluster's CA certificate. The default is `SKEIN_CA_FILE`, or else the system's CAs.",
  ),
  retry_timeout_s: integer('How long a request is repeated while no node can answer it. The default is 120.'),
  job_timeout_s: integer('How long to wait for a job. The default is one day.'),
  check_capacity: flag('If this is false, missing capacity is only a warning in the plan.'),
};

type Settings = {
  readonly remote: string | null;
  readonly endpoints: readonly string[] | null;
  readonly token: string | null;
  readonly ca_file: string | null;
  readonly retry_timeout_s: number | null;
  readonly job_timeout_s: number | null;
  readonly check_capacity: boolean | null;
};

export function connect(config: Values, env: NodeJS.ProcessEnv, signal: AbortSignal): Promise<Session> {
  validate(provider_attributes, config);
  const { remote, endpoints, token, ca_file, retry_timeout_s, job_timeout_s, check_capacity } =
    config as Settings;
  const settings = remoteSettings(env, {
    ...(remote && { name: remote }),
    ...(endpoints && { endpoints }),
    ...(token !== null && { token }),
    ...(ca_file && { ca: readCaFile(ca_file) }),
    ...(retry_timeout_s !== null && { timeout_ms: retry_timeout_s * 1000 }),
  });
  if (settings.endpoints.length === 0)
    throw new Error('set endpoints in the provider block, or SKEIN_ENDPOINTS');
  if (!settings.token && !settings.name)
    throw new Error('set token in the provider block, or SKEIN_API_TOKEN');
  return openSession(createRemoteClient(settings), signal, {
    job_timeout_ms: (job_timeout_s ?? 86_400) * 1000,
    check_capacity: check_capacity ?? true,
  });
}
