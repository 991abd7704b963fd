/** Returns how to connect to a guest's console, in the format that Ganeti's clients expect. */
import { fillHvParams } from '../../../config/params.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { parser } from '../../params.ts';
import { summary } from '../../summary.ts';
import { type Opcode, OpError } from '../../types.ts';
import { clusterOf, instance_ref, needInstance, needNode, refOf } from '../common/lookup.ts';
import { consoleData } from './console-data.ts';

const parse = parser({ ...instance_ref });

export const instanceConsole: Opcode<string> = {
  id: 'OP_INSTANCE_CONSOLE',
  version: 1,
  rights: 'internal',
  parse(input) {
    const { instance_name, instance_uuid } = parse(input);
    return refOf('instance_name', instance_name, instance_uuid);
  },
  summary: (given) => summary('OP_INSTANCE_CONSOLE', given),
  locks: () => [],
  run({ state, ports }: RunContext, given) {
    const instance = needInstance(state, given);
    const { name, uuid, owner, admin_state } = instance;
    const node = needNode(state, owner.node);
    if (node.offline)
      throw new OpError(
        'OpPrereqError',
        `node ${node.name} of instance ${name} is marked offline`,
        'wrong_state',
      );
    const live = ports.live(owner.node);
    const guest = live?.guests.find((each) => each.uuid === uuid);
    // A new leader may have no report from the node yet. In that case the request passes, and the node checks
    // whether the guest runs when the client connects.
    if (live !== undefined && guest === undefined) {
      const status = admin_state === 'up' ? 'ERROR_down' : `ADMIN_${admin_state}`;
      throw new OpError('OpExecError', `instance ${name} is not running (state ${status})`);
    }
    const hvparams = fillHvParams(clusterOf(state), instance);
    return Promise.resolve(consoleData(instance, hvparams, node.name, guest?.screen_port));
  },
};
