/**
 * Sends an alert when the quorum is lost. That alert cannot be written to the Raft log, so the node keeps it
 * in a file that survives a restart of the agent.
 */
import { join } from 'node:path';
import type { Alert } from '../../../config/alerts/alert-schemas.ts';
import { timeScale } from '../../../config/ha/ha-settings.ts';
import { readJson, writeDurableJson } from '../../../drivers/process/durable-file.ts';
import { createQueue } from '../../../runtime/turns.ts';
import type { Member } from '../../base/member-types.ts';
import type { FactCollector } from '../health/collect-facts.ts';
import { Courier, type CourierPorts } from './courier.ts';
import { nextOutage, reporters } from './outage.ts';

interface Outage {
  readonly alert: Alert;
  /**
   * For each alert target (a webhook or mail addresses), by UUID, the serial number of the last version of
   * the alert that was delivered to it. A target that was added after the alert has no entry.
   */
  readonly delivered: Readonly<Record<string, number>>;
}

const leader_timeout_ms = 2_000;

/** Returns a function to call regularly, one call at a time, while the cluster has alert targets. */
export function createOutageWatch(
  member: Member,
  collector: FactCollector,
  send: CourierPorts['send'],
): () => Promise<void> {
  const { env, state } = member;
  // The file name has the node's UUID, because a host may leave and join another cluster.
  const path = join(member.options.data_dir, `quorum-alert-${member.node_uuid}.json`);
  let outage: Outage | null | undefined;
  let contact: { readonly led: boolean; readonly since_ms: number } | null = null;
  const saving = createQueue();

  /**
   * A failure to write the file is only logged. A full or broken disk may be why the quorum is lost, so the
   * alert must not depend on the file.
   */
  function save(next: Outage): void {
    outage = next;
    saving
      .take(() => writeDurableJson(path, next))
      .catch((error: Error) =>
        env.log('warn', 'cannot save the quorum alert', { path, error: error.message }),
      );
  }

  async function load(): Promise<Outage | null> {
    try {
      return (await readJson(path)) as Outage | null;
    } catch (error) {
      env.log('warn', 'cannot read the last quorum alert', { path, error: (error as Error).message });
      return null;
    }
  }

  const courier = new Courier({
    env,
    send,
    gather_ms: 0,
    async record({ uuid }, serial) {
      if (outage) save({ ...outage, delivered: { ...outage.delivered, [uuid]: serial } });
    },
  });

  async function judge(): Promise<void> {
    const led = await member.readBarrier(leader_timeout_ms, false).then(
      () => true,
      () => false,
    );
    if (contact?.led !== led) contact = { led, since_ms: env.now_ms() };
    // Raise no alert if this host is a copy of a node that is running elsewhere, such as a cloned machine.
    // Such a copy reaches no leader although the cluster has one.
    if (!led && member.hasRival()) return;
    const alert = nextOutage(collector.basic(led), env.now_ms() - contact.since_ms, outage?.alert ?? null);
    if (alert === null) return;
    const known = outage?.delivered ?? {};
    const delivered = Object.fromEntries(
      state.list('alert_targets').map(({ uuid }) => [uuid, known[uuid] ?? 0]),
    );
    save({ alert, delivered });
  }

  return async () => {
    if (outage === undefined) outage = await load();
    const facts = collector.basic(false);
    if (outage?.alert.resolved_at === null || reporters(facts).includes(facts.self)) await judge();
    else contact = null;
    if (!outage) return;
    const { alert, delivered } = outage;
    const targets = state
      .list('alert_targets')
      .map((target) => ({ ...target, delivered: delivered[target.uuid] ?? alert.serial }));
    courier.look(targets, [alert], timeScale(facts.cluster));
  };
}
