/**
 * Watches whether this host can serve the master IP. As the leader it restores an address that has
 * disappeared, and finds the voters that could take over when it cannot serve. `voters/adjust.ts` then hands
 * the lead over.
 *
 * The lead does not go back and forth, because a host that has failed says so when it is asked: for a minute
 * if its interface was at fault, which the next answer tests again, and until a start succeeds if its script
 * was.
 */
import type { StateView } from '../../../config/api.ts';
import type { Node } from '../../../config/model.ts';
import { canonical } from '../../../config/networks/addresses.ts';
import type { MemberId } from '../../../consensus/types.ts';
import type { MasterIpDriver, MasterIpParams, NetdevState } from '../../../drivers/master-ip/types.ts';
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

const look_ms = 2_000;
const connect_timeout_ms = 1_500;
const ask_timeout_ms = 5_000;
/** A restart of the host's networking is over sooner, and a script that hangs gets a second try. */
const patience_ms = { interface: 10_000, unreachable: 10_000, script: 20_000 };
const rest_ms = 60_000;
const long_service_ms = 600_000;

export interface MasterWatchDeps {
  readonly env: Pick<Env, 'after' | 'now_ms' | 'log'>;
  readonly state: Pick<StateView, 'get' | 'list'>;
  readonly mesh: Pick<Mesh, 'handle' | 'call' | 'isUp'>;
  readonly driver: Required<Pick<MasterIpDriver, 'holds' | 'inspect'>>;
  readonly ports: Pick<PortDriver, 'connect'>;
  readonly role: Pick<MasterRole, 'standing' | 'restore' | 'retryNow' | 'trouble'>;
  readonly self: MemberId;
  params(): MasterIpParams | null;
  /** The term in which this member leads, or null. */
  leadsIn(): number | null;
  voters(): readonly MemberId[];
  onRestore(): void;
  /** Is called when {@link MasterWatch.view} has a voter to hand over to. */
  wakeVoters(): void;
}

export interface MasterWatch {
  /** Undefined unless this member leads and has just asked the voters. */
  view(): MasterIpView | undefined;
  /**
   * Why the address is of no use to clients although this leader may hold it; '' if nothing is known against
   * it.
   */
  problem(): string;
  stop(): void;
}

interface Trouble {
  readonly kind: 'interface' | 'script' | 'unreachable';
  readonly text: string;
  readonly may_be_intended?: boolean;
}

/** What is known within one term and for one set of parameters. */
interface Tenure {
  readonly term: number;
  readonly params: MasterIpParams;
  /** An operator's script may put the address on another interface than the master netdev, or on none. */
  is_on_host: boolean;
  is_on_interface: boolean;
  trouble: Trouble | null;
  /** When the trouble began, or when it ended. */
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
   * Those of these members that answer on the interface's network. Null if no address of the node is in that
   * network.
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
      // A refusal has crossed the network too.
      return result === 'open' || result === 'refused' ? id : null;
    });
  }

  const otherVoters = (): readonly MemberId[] => deps.voters().filter((id) => id !== self && mesh.isUp(id));

  /** With one network, a leader that reaches no voter loses the lead anyway. */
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
    // The script would fail without its interface, and so might the stop that follows a failed start.
    if (standing === null || (now.is_on_interface && netdev.is_missing)) return;
    if (await driver.holds(now.params)) now.is_on_host = true;
    else if (now.is_on_host && role.restore(standing)) deps.onRestore();
  }

  /** @param netdev null if the address does not depend on it */
  async function findTrouble(now: Tenure, netdev: NetdevState | null): Promise<Trouble | null> {
    if (netdev?.problem)
      return { kind: 'interface', text: netdev.problem, may_be_intended: netdev.may_be_intended === true };
    // The back-off was earned by the missing interface, and not by the script.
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

  async function look(): Promise<void> {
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
    // A script gets its own time to succeed once its interface is back.
    if (trouble?.kind !== now.trouble?.kind) now.since_ms = env.now_ms();
    now.trouble = trouble;
    const for_ms = env.now_ms() - now.since_ms;
    if (trouble === null && role.standing() !== null) {
      now.served_ms = Math.max(now.served_ms, for_ms);
      failed = null;
    }
    const lasting = trouble !== null && for_ms >= patience_ms[trouble.kind] ? trouble : null;
    if (lasting !== null)
      failed = {
        params,
        until_ms: lasting.kind === 'script' ? Infinity : env.now_ms() + rest_ms,
      };
    // A witness would pass the lead on, and must know to whom it can.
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
    every_ms: look_ms,
    on_failure: ['warn', 'cannot check the master IP'],
    run: () =>
      look().catch((error: Error) => {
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
