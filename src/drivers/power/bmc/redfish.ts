/**
 * Controls a BMC (a server's management controller) over Redfish. Power commands go through the program
 * `fence_redfish`. The computer system's path and its health are read directly from the Redfish service.
 */
import { default_path } from '../../process/program-path.ts';
import { DriverError } from '../../types.ts';
import { type BmcLogin, bmc_programs, type OobPayload } from '../types.ts';
import { agentError, type FenceAction, poweredAfter, runAgent } from './fence-agent.ts';
import { hostToCall, redfishGet } from './redfish-client.ts';

/**
 * A Python launcher for `fence_redfish`. That agent can only verify certificates against CAs or not at all,
 * and the certificate of a BMC rarely names its address. The launcher patches the agent's HTTP requests to
 * accept one fingerprint, follow no redirect, and fail on an HTTP error. If a later version of the agent
 * bypassed the patch, it would verify certificates as usual and fail safely.
 */
const launcher = `
import runpy, sys, requests, urllib3
agent, fingerprint = sys.argv[1:]
class Pinned(requests.adapters.HTTPAdapter):
    def init_poolmanager(self, *args, **more):
        super().init_poolmanager(*args, assert_fingerprint=fingerprint, **more)
def sender(method):
    def send(url, auth, verify, **more):
        with requests.Session() as session:
            session.trust_env = False
            if fingerprint:
                session.mount('https://', Pinned())
            login = tuple(part.encode() for part in auth)
            answer = session.request(method, url, auth=login, verify=not fingerprint, allow_redirects=False, **more)
        if answer.status_code in (401, 403):
            raise OSError('it refused the user or the password')
        if answer.status_code >= 300:
            raise OSError('it answered with HTTP status %d' % answer.status_code)
        return answer
    return send
urllib3.disable_warnings()
requests.get, requests.post = sender('GET'), sender('POST')
sys.argv = [agent]
runpy.run_path(agent, run_name='__main__')
`;

/** Resolves with whether the host has power afterwards. */
export async function redfishPower(bmc: BmcLogin, action: FenceAction, timeout_ms: number): Promise<boolean> {
  // The system must be named, because the fence agent would otherwise choose the last system of a chassis.
  if (bmc.system === undefined) throw new DriverError('invalid', 'its Redfish system is not known');
  const host = hostToCall(bmc);
  const options = {
    action,
    ip: host.includes(':') ? `[${host}]` : host,
    ipport: bmc.port,
    username: bmc.user,
    password: bmc.password,
    systems_uri: bmc.system,
  };
  const argv = [
    '/usr/bin/python3',
    '-I',
    '-X',
    'utf8',
    '-c',
    launcher,
    bmc_programs.redfish[0],
    bmc.fingerprint ?? '',
  ];
  const result = await runAgent(argv, options, { timeout_ms, env: { PATH: default_path } });
  const reason = agentError(result).replace(/^Failed: send_\w+_request: /, '');
  return poweredAfter(action, result, new DriverError('failed', reason));
}

const field = (value: unknown, ...path: readonly string[]): unknown =>
  path.reduce((inner, key) => (inner as Record<string, unknown> | null | undefined)?.[key], value);

/** The path of the system that the BMC switches, in the service's own spelling. */
export async function findSystem(bmc: BmcLogin, timeout_ms: number): Promise<string> {
  const members = field(await redfishGet(bmc, '/redfish/v1/Systems', timeout_ms), 'Members');
  const paths = (Array.isArray(members) ? members : []).map((member) => String(field(member, '@odata.id')));
  const plain = (path: string): string => path.replace(/\/$/, '');
  const [only, ...others] = paths.filter(
    (path) => bmc.system === undefined || plain(path) === plain(bmc.system),
  );
  if (only !== undefined && others.length === 0 && /^\/[\w.~:+%/-]+$/.test(only)) return only;
  if (paths.length === 0) throw new DriverError('not-found', 'it lists no computer system');
  throw new DriverError(
    'invalid',
    `it has the systems ${paths.slice(0, 16).join(', ')}`,
    'end its address with the path of the system that is this node',
  );
}

const health_states = { OK: 'OK', Warning: 'WARNING', Critical: 'CRITICAL' } as const;

export async function redfishHealth(bmc: BmcLogin, timeout_ms: number): Promise<OobPayload> {
  const system = await redfishGet(bmc, bmc.system ?? '', timeout_ms);
  const parts = {
    System: system,
    Processors: field(system, 'ProcessorSummary'),
    Memory: field(system, 'MemorySummary'),
  };
  return Object.entries(parts).map(([name, part]) => {
    const state = field(part, 'Status', 'HealthRollup') ?? field(part, 'Status', 'Health');
    return [name, Object.entries(health_states).find(([key]) => key === state)?.[1] ?? 'UNKNOWN'] as const;
  });
}
