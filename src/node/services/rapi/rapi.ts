/**
 * Runs the remote (HTTP) API on a node. The server starts once it has a certificate and its port is free.
 * Both may take a while, for example if another program still has the port, so it keeps retrying while the
 * agent does its other work.
 */

import { join } from 'node:path';
import type { CertificateReport } from '../../../ops/verbs/host-verbs.ts';
import { Backoff } from '../../../runtime/backoff.ts';
import { startTask } from '../../../runtime/task.ts';
import type { RapiOptions } from '../../base/agent-options.ts';
import type { ApiHandler } from '../../base/api/api-server.ts';
import { readState } from '../../base/api/read-state.ts';
import type { Member } from '../../base/member-types.ts';
import { keepSweepingUploads } from '../../local/images/uploads.ts';
import { accountDeps } from '../access/account-deps.ts';
import { Sessions } from '../access/sessions.ts';
import { openUsersFile } from '../access/users-file.ts';
import { haNotice } from '../api/agent-status.ts';
import { type ConsoleKind, openConsoleStream } from '../api/methods/console-methods.ts';
import { createClusterApi } from './cluster-api.ts';
import type { AuditDeps } from './request-audit.ts';
import { type RapiServer, startRapiServer } from './server.ts';
import { acmeContexts } from './tls/acme-certificate.ts';
import { certificateReport, createCertificates, namesOf } from './tls/certificates.ts';

/** The interval at which the certificate is checked again. */
const poll_ms = 60_000;
const first_retry_ms = 500;
const quiet_retry_ms = 2_000;

export interface Rapi {
  /** Reports the certificate in use. Resolves with null if the server uses plain HTTP. */
  certificate(): Promise<CertificateReport | null>;
  close(): Promise<void>;
}

export interface RapiHooks extends Pick<AuditDeps, 'audit' | 'watchChanges' | 'hasUsedAllowance'> {
  /**
   * Is called with the error if the server keeps failing to start or to get its certificate, and with null
   * after a success.
   */
  onObstacle?(error: Error | null): void;
}

export function runRapi(
  member: Member,
  options: RapiOptions,
  methods: Pick<ReadonlyMap<string, ApiHandler>, 'get'>,
  version: string,
  { onObstacle, ...audit }: RapiHooks,
): Rapi {
  const { env } = member;
  const { host, port, ssl, users, certificate, require_authentication } = options;
  const certificates = ssl
    ? createCertificates(member, join(member.options.data_dir, 'rapi'), certificate)
    : async () => null;
  const users_file = openUsersFile(users, env);
  const deps = {
    env,
    requests: member.requests,
    ...audit,
    cluster: createClusterApi(methods, version, env),
    users: users_file.users,
    sessions: new Sessions(accountDeps(member, users_file)),
    onApplied: member.onApplied,
    openConsole: (uuid: string, kind: ConsoleKind) => openConsoleStream(member, uuid, kind),
    state: () => readState(member, false).then(() => member.state),
    require_authentication,
    notice: () => haNotice(member),
  };
  let server: RapiServer | null = null;
  let shown = '';
  const cluster = () => member.state.get('cluster', 'cluster');
  const source = () => cluster()?.rapi_pem ?? cluster()?.rapi_authority ?? '';
  /** Returns a value that changes whenever a different certificate is needed. */
  const inputs = (): string => [source(), ...namesOf(member)].join(' ');
  let seen_inputs = '';
  /**
   * The certificate source is the cluster's configured certificate, or else its CA. `seen` is the source at
   * the start of the last refresh, and `taken` is that of the last successful refresh.
   */
  let seen = '';
  let taken = '';
  const backoff = new Backoff(first_retry_ms, poll_ms);
  let retry_ms = first_retry_ms;

  async function refresh(signal: AbortSignal): Promise<void> {
    seen_inputs = inputs();
    seen = source();
    const pair = await certificates();
    if (signal.aborted) return;
    if (server === null) {
      server = await startRapiServer({ host, port }, pair, deps, acmeContexts(member));
      if (signal.aborted) return server.close();
      env.log('info', 'the remote API is up', { host, port: server.port, ssl });
    } else if (pair && pair.cert !== shown) server.useCertificate(pair);
    shown = pair?.cert ?? '';
    taken = seen;
    backoff.reset();
    onObstacle?.(null);
  }

  /** Returns the certificate that the presented chain must end with in order to be current. */
  function expected(): string {
    if (cluster()?.rapi_pem === undefined) return source();
    return taken === source() ? shown : '';
  }

  const task = startTask(env, 'remote-api', {
    first_ms: 0,
    every_ms: poll_ms,
    retry_ms: () => retry_ms,
    on_failure(error) {
      retry_ms = backoff.next();
      // The first failures are only logged for debugging, because a host that has just joined has no
      // configuration yet.
      const level = retry_ms > quiet_retry_ms ? 'warn' : 'debug';
      env.log(level, 'cannot start the remote API', { error: error.message, again_ms: retry_ms });
      if (level === 'warn') onObstacle?.(error);
    },
    no_problem: 'The obstacle is already a problem.',
    run: refresh,
  });
  const stopSweeping = keepSweepingUploads(member);
  const unwatch = member.onApplied(() => {
    if (inputs() === seen_inputs) return;
    seen_inputs = inputs();
    backoff.reset();
    task.wake(0);
  });

  return {
    certificate: async () => (ssl ? certificateReport(certificate, shown, expected()) : null),
    async close() {
      unwatch();
      stopSweeping();
      task.stop();
      await server?.close();
    },
  };
}
