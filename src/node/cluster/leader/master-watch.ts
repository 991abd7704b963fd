/**
 * Checks periodically whether the leader can serve the master IP. It restores an address that has
 * disappeared. If the leader cannot serve, it finds the voters that could, and `voters/adjust.ts` then
 * transfers the leadership.
 *
 * The leadership does not bounce between hosts, because a host that has failed reports this when it is asked.
 * It does so for a minute if its interface was at fault, which each answer tests again. If its script was at
 * fault, it does so until a start succeeds.
 */
import type { StateView } from '../../../config/api.ts';
import type { Node } from '../../../config/model.ts';
import { canonical } from '../../../config/networks/addresses.ts';
import type { MemberId } from '../../../consensus/types.ts';
import type { MasterIpParams, MasterIpWatch, NetdevState } from '../../../drivers/master-ip/types.ts';
import type { PortDriver } from '../../../drivers/paths/types.ts';
import type { Env } from '../../../runtime/env.ts';
import { startTask } from '../../../runtime/task.ts';
import { who_port } from '../../base/host/ports.ts';
import type { MasterIpAnswer } from '../../base/peer-calls.ts';
import type { Mesh } from '../../base/typed-mesh.ts';
import type { MasterIpView } from '../voters/view.ts';
import { same } from './master-address.ts';
import { ableVoters } from './master-heirs.ts';
import type { MasterRole } from './master-role.ts';

const check_interval_ms = 2_000;
const connect_timeout_ms = 1_500;
const ask_timeout_ms = 5_000;
/**
 * How long each kind of problem must last before the leader hands over. A restart of the host's networking
 * takes less time, and a script that hangs gets a second try.
 */
const tolerance_ms = { interface: 10_000, unreachable: 10_000, script: 20_000 };
const rest_ms = 60_000;
const long_service_ms = 600_000;

export interface MasterWatchDeps {
  readonly env: Pick<Env, 'after' | 'now_ms' | 'log'>;
  readonly state: Pick<StateView, 'get' | 'list'>;
  readonly mesh: Pick<Mesh, 'handle' | 'call' | 'isUp'>;
  readonly driver: MasterIpWatch;
  readonly ports: Pick<PortDriver, 'connect'>;
  readonly role: Pick<MasterRole, 'standing' | 'restore' | 'retryNow' | 'trouble'>;
  readonly self: MemberId;
  params(): MasterIpParams | null;
  /** Returns the term in which this member is the leader, or null if it is not the leader. */
  leadsIn(): number | null;
  voters(): readonly MemberId[];
  onRestore(): void;
  /** Is called when {@link MasterWatch.view} has a voter to hand over to. */
  wakeVoters(): void;
}

export interface MasterWatch {
  /** Undefined unless this member is the leader and asked the voters in its latest check. */
  view(): MasterIpView | undefined;
  /**
   * Returns why clients cannot use the address although this leader may hold it. Empty if no problem is
   * known.
   */
  problem(): string;
  stop(): void;
}

interface Trouble {
  readonly kind: 'interface' | 'script' | 'unreachable';
  readonly text: string;
  readonly may_be_intended?: boolean;
}

/** The findings for one leader term and one set of master IP parameters. */
interface Tenure {
  readonly term: number;
  readonly params: MasterIpParams;
  /**
   * Whether the address is expected on this host, and on the master netdev. An operator's script may put it
   * on another interface, or on none.
   */
  is_on_host: boolean;
  is_on_interface: boolean;
  trouble: Trouble | null;
  /** When the current problem began, or when the last problem ended. */
  since_ms: number;
  served_ms: number;
  view?: MasterIpView | undefined;
}

export function startMasterWatch(deps: MasterWatchDeps): MasterWatch {
  const { env, state, mesh, driver, role, self } = deps;
  const nodeOf = (id: MemberId): Node | undefined => state.list('nodes').find(({ member }) => member === id);
  let tenure: Tenure | null = null;
  let failed: { readonly params: MasterIpParams; readonly until_ms: number } | null = null;

  /**
   * Tries to connect to each member over the interface's network. Each promise gives the member's ID, or null
   * if it is unreachable. Returns null if this node has no address in that network.
   */
  function reach(
    { addresses }: NetdevState,
    members: readonly MemberId[],
  ): readonly Promise<MemberId | null>[] | null {
    const own = nodeOf(self);
    const field = (['primary_ip', 'secondary_ip'] as const).find(
      (each) => own !== undefined && addresses.map(canonical).includes(canonical(own[each])),
    );
    if (field === undefined) return null;
    return members.map(async (id) => {
      const host = nodeOf(id)?.[field];
      const result = host && (await deps.ports.connect({ host, port: who_port }, connect_timeout_ms));
      // A refused connection also proves that the network works.
      return result === 'open' || result === 'refused' ? id : null;
    });
  }

  const otherVoters = (): readonly MemberId[] => deps.voters().filter((id) => id !== self && mesh.isUp(id));

  /**
   * Whether this leader reaches no voter over the interface's network. With only one network, this is not
   * checked, because such a leader loses its leadership anyway.
   */
  async function isUnreachable(netdev: NetdevState): Promise<boolean> {
    const own = nodeOf(self);
    const others = otherVoters();
    if (own === undefined || own.primary_ip === own.secondary_ip || others.length < 2) return false;
    for (const members of [others.slice(0, 1), others.slice(1)]) {
      const tries = reach(netdev, members);
      if (tries === null || (await Promise.all(tries)).some((id) => id !== null)) return false;
    }
    return true;
  }

  async function keepAddress(now: Tenure, netdev: NetdevState): Promise<void> {
    const standing = role.standing();
    // Do not restore the address while its interface is missing. The start script would fail, and so might
    // the stop that follows.
    if (standing === null || (now.is_on_interface && netdev.is_missing)) return;
    if (await driver.holds(now.params)) now.is_on_host = true;
    else if (now.is_on_host && role.restore(standing)) deps.onRestore();
  }

  /** @param netdev Null if the address does not depend on the master netdev. */
  async function findTrouble(now: Tenure, netdev: NetdevState | null): Promise<Trouble | null> {
    if (netdev?.problem)
      return { kind: 'interface', text: netdev.problem, may_be_intended: netdev.may_be_intended === true };
    // The interface is back. The earlier failures were not the script's fault, so end the back-off.
    if (now.trouble?.kind === 'interface') role.retryNow();
    if (role.trouble() !== '') return { kind: 'script', text: role.trouble() };
    if (netdev === null || !(await isUnreachable(netdev))) return null;
    return { kind: 'unreachable', text: `it reaches no other voter through ${now.params.netdev}` };
  }

  async function askVoters(now: Tenure): Promise<ReadonlySet<MemberId>> {
    const voters = otherVoters();
    const answers = new Map<MemberId, MasterIpAnswer>();
    const question = { members: [self, ...voters], is_on_interface: now.is_on_interface };
    await Promise.allSettled(
      voters.map(async (id) =>
        answers.set(id, await mesh.call(id, 'master-ip.can-serve', question, { timeout_ms: ask_timeout_ms })),
      ),
    );
    const is_unreachable = now.trouble?.kind === 'unreachable';
    return ableVoters({
      leader: self,
      answers,
      is_unreachable,
      has_served: now.served_ms >= long_service_ms,
    });
  }

  async function check(): Promise<void> {
    const [term, params] = [deps.leadsIn(), deps.params()];
    if (term === null || params === null) return;
    if (tenure?.term !== term || !same(tenure.params, params))
      tenure = {
        term,
        params,
        is_on_host: params.script === '',
        is_on_interface: params.script === '',
        trouble: null,
        since_ms: env.now_ms(),
        served_ms: 0,
      };
    const now = tenure;
    const netdev = await driver.inspect(params);
    now.is_on_interface ||= netdev.addresses.map(canonical).includes(canonical(params.ip));
    await keepAddress(now, netdev);
    const trouble = await findTrouble(now, now.is_on_interface ? netdev : null);
    // Restart the timer for a new kind of problem, so that a script gets its full time once its interface is
    // back.
    if (trouble?.kind !== now.trouble?.kind) now.since_ms = env.now_ms();
    now.trouble = trouble;
    const for_ms = env.now_ms() - now.since_ms;
    if (trouble === null && role.standing() !== null) {
      now.served_ms = Math.max(now.served_ms, for_ms);
      failed = null;
    }
    const lasting = trouble !== null && for_ms >= tolerance_ms[trouble.kind] ? trouble : null;
    if (lasting !== null)
      failed = {
        params,
        until_ms: lasting.kind === 'script' ? Infinity : env.now_ms() + rest_ms,
      };
    // A witness (a voter that runs no guests) hands the leadership over anyway, so it must know which voters
    // can serve the address.
    const must_ask = lasting !== null || nodeOf(self)?.vm_capable === false;
    now.view = must_ask ? { trouble: lasting?.text ?? '', able: await askVoters(now) } : undefined;
    if (lasting !== null && now.view!.able.size > 0) deps.wakeVoters();
  }

  mesh.handle('master-ip.can-serve', async (_from, { members, is_on_interface }) => {
    const params = deps.params();
    if (params === null) return { problem: 'it knows no master IP', reached: null, has_failed: false };
    const netdev = await driver.inspect(params);
    const voters = members.filter((id) => id !== self && deps.voters().includes(id));
    const tries = reach(netdev, [...new Set(voters)]);
    return {
      problem: netdev.script_problem ?? (is_on_interface ? netdev.problem : ''),
      reached: tries && (await Promise.all(tries)).filter((id) => id !== null),
      has_failed: failed !== null && same(failed.params, params) && env.now_ms() < failed.until_ms,
    };
  });

  const task = startTask(env, 'master-ip', {
    every_ms: check_interval_ms,
    on_failure: ['warn', 'cannot check the master IP'],
    run: () =>
      check().catch((error: Error) => {
        if (tenure !== null) tenure.view = undefined;
        throw error;
      }),
  });
  const current = (): Tenure | null =>
    tenure?.term === deps.leadsIn() && same(tenure.params, deps.params()) ? tenure : null;
  return {
    view: () => current()?.view,
    problem() {
      const trouble = current()?.trouble;
      return trouble?.kind === 'interface' && !trouble.may_be_intended ? trouble.text : '';
    },
    stop: task.stop,
  };
}
