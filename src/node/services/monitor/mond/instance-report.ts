/** The report of Ganeti's `inst-status-xen` collector, which `inst-status-kvm` shares. Pure. */
import type { Instance } from '../../../../config/model.ts';
import type { InstanceFigures } from '../usage-types.ts';
import { good, type Status, status_codes, worstOf } from './report.ts';

export interface ObservedInstance {
  readonly instance: Pick<Instance, 'name' | 'uuid' | 'admin_state' | 'mtime'>;
  /**
   * The guest's state as the hypervisor reports it. It is `shutdown` if there is no guest, and `unknown`
   * before the hypervisor has been asked.
   */
  readonly state: string;
  readonly usage: InstanceFigures | null;
}

function statusOf({ instance: { name, admin_state }, state }: ObservedInstance): Status {
  if (admin_state === 'offline') return { code: status_codes.unknown, message: `${name} is marked offline` };
  if (state === 'unknown') return { code: status_codes.unknown, message: `the state of ${name} is unknown` };
  if (state === (admin_state === 'up' ? 'running' : 'shutdown')) return good;
  return {
    code: status_codes.failed,
    message: `${name} should be ${admin_state}, but its state is ${state}`,
  };
}

export function instanceReport(all: readonly ObservedInstance[]): object {
  const instances = all.map((observed) => {
    const { name, uuid, admin_state, mtime } = observed.instance;
    return {
      name,
      uuid,
      mtime,
      adminState: admin_state,
      actualState: observed.state,
      uptime: null,
      state_reason: [],
      status: statusOf(observed),
      usage: observed.usage,
    };
  });
  return { instances, status: worstOf(instances.map(({ status }) => status)) };
}
