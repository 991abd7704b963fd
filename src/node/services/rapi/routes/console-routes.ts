/**
 * The routes that report an instance's consoles and return the connection file for a SPICE client. The
 * WebSockets are in console-socket.ts.
 */
import { isAmong } from '../../../../config/access/api-token.ts';
import { consolesAllowed } from '../../../../config/access/grants.ts';
import { includesRole } from '../../../../config/projects/roles.ts';
import type { InstanceConsoles } from '../../../base/api/api-data.ts';
import { HttpError } from '../../../base/api/http-error.ts';
import type { Caller } from '../../access/caller.ts';
import type { Sessions } from '../../access/sessions.ts';
import { having, text } from '../answer-schema.ts';
import type { ClusterApi } from '../cluster-api.ts';
import type { RapiRequest } from '../request.ts';
import { get, type Resource } from '../resource.ts';

const base = '/skein/v1/instances/{name}';

export function mayUseConsole(caller: Pick<Caller, 'kind' | 'rights'> | null, instance: string): boolean {
  if (caller === null) return false;
  return isAmong(instance, consolesAllowed({ rights: caller.rights, is_token: caller.kind === 'token' }));
}

/** Whether the caller is an operator of the project that owns the instance now. */
export function operates(caller: Caller | null, sessions: Sessions | undefined, uuid: string): boolean {
  const project = sessions?.deps.state.get('instances', uuid)?.project;
  return project !== undefined && includesRole(caller?.roles?.get(project), 'operator');
}

/**
 * A project role is not enough for SPICE. The client connects to the host directly, so its session could not
 * be ended when the role is revoked.
 */
const spice_needs_right = 'SPICE needs the right instance:console. Use the graphical console instead.';

/**
 * Checks that the caller has the right to open the instance's console.
 * @throws HttpError 403 if not.
 */
export function needConsole(caller: Caller | null, instance: string): void {
  if (!mayUseConsole(caller, instance))
    throw new HttpError(403, `Forbidden: ${caller?.name} lacks instance:console for ${instance}`);
}

const consolesOf = ({ path, signal }: RapiRequest, cluster: ClusterApi): Promise<InstanceConsoles> =>
  cluster.call('instance.consoles', { instance: path['name'] ?? '' }, signal);

/**
 * Returns the connection file for a SPICE client. The format is described in remote-viewer(1). The viewer
 * asks for the password if the instance has one.
 */
export function viewerFile(name: string, { host, port, ca }: NonNullable<InstanceConsoles['spice']>): string {
  const endpoint = ca === null ? [`port=${port}`] : [`tls-port=${port}`, `ca=${ca.replace(/\r?\n/g, '\\n')}`];
  const lines = [
    '[virt-viewer]',
    'type=spice',
    `host=${host}`,
    ...endpoint,
    `title=${name}`,
    'delete-this-file=1',
  ];
  return `${lines.join('\n')}\n`;
}

const flag = { type: 'boolean' };
const state_schema = having({ available: flag, reason: { type: ['string', 'null'] } });
const stateOf = (reason: string | null) => ({ available: reason === null, reason });

export const console_resources: readonly Resource[] = [
  get(
    `${base}/console`,
    'Returns which consoles the instance has, and whether the caller may open them',
    async (request, cluster) => {
      const { name, uuid, running, missing } = await consolesOf(request, cluster);
      const { caller, sessions } = request.access;
      const by_right = mayUseConsole(caller, name);
      const by_role = !by_right && operates(caller, sessions, uuid);
      return {
        running,
        allowed: by_right || by_role,
        serial: stateOf(missing.serial),
        vnc: stateOf(missing.vnc),
        spice: stateOf(by_role ? spice_needs_right : missing.spice),
      };
    },
    {
      access: 'read',
      result: () =>
        having({
          running: flag,
          allowed: flag,
          serial: state_schema,
          vnc: state_schema,
          spice: state_schema,
        }),
    },
  ),
  {
    ...get(
      `${base}/console.vv`,
      'Returns a file with which remote-viewer connects to the SPICE console',
      async (request, cluster) => {
        const { name, missing, spice } = await consolesOf(request, cluster);
        needConsole(request.access.caller, name);
        if (spice === null) throw new HttpError(400, missing.spice ?? '');
        request.access.setHeader('content-disposition', `attachment; filename="${name}.vv"`);
        return viewerFile(name, spice);
      },
      { access: 'write', result: () => text },
    ),
    text_type: 'application/x-virt-viewer',
    opens_console: 'spice',
  },
];
