/**
 * Delivers alerts at least once to each alert target (a webhook or mail addresses). Each target has at most
 * one message in flight and its own backoff, so a dead target delays no other. There is no queue of messages.
 * Every change of an alert gets a rising number (`serial`), and each attempt builds its message from the
 * alerts that the target has not received yet.
 */
import type { Alert, AlertTarget } from '../../../config/alerts/alert-schemas.ts';
import { backoffDelay } from '../../../runtime/backoff.ts';
import type { Env } from '../../../runtime/env.ts';
import type { DeliveryFailure } from './alert-types.ts';
import { owedTo } from './message.ts';

export interface CourierPorts {
  readonly env: Pick<Env, 'now_ms' | 'log'>;
  /** How long the alerts must be unchanged before they are sent, so that one failure gives one message. */
  readonly gather_ms: number;
  send(target: AlertTarget, alerts: readonly Alert[]): Promise<void>;
  /**
   * Records durably that the target has all alerts up to `serial`.
   * @param sent Whether a message was sent for this. It is false if none of the alerts was meant for the
   * target.
   */
  record(target: AlertTarget, serial: number, sent: boolean): Promise<void>;
}

/** The delivery state of one target. */
interface Route {
  busy: boolean;
  /**
   * Set while alerts wait for delivery: the newest serial, when it was first seen, and since when any alert
   * has been waiting.
   */
  waiting: { serial: number; changed_ms: number; since_ms: number } | null;
  /**
   * The serial of the last message that the target accepted. The message is not sent again if only recording
   * it has failed.
   */
  accepted: number;
  not_before_ms: number;
  repeat_at_ms: number;
  failure: Omit<DeliveryFailure, 'retry_in_s'> | null;
}

/** If the alerts keep changing, they are sent anyway after this many times `gather_ms`. */
const max_gatherings = 6;
const between_messages_ms = 30_000;
const repeat_every_ms = 60_000;

/**
 * Returns the active alerts that must be sent again periodically, because Alertmanager would otherwise forget
 * them.
 */
function toRepeat(target: AlertTarget, alerts: readonly Alert[]): readonly Alert[] {
  if (target.format !== 'alertmanager') return [];
  return owedTo(target, 0, alerts).filter(({ resolved_at }) => resolved_at === null);
}

/**
 * Returns the delay before the next attempt. It is 5 s after the first failure, and doubles up to 5 minutes.
 */
export const retryMs = (attempts: number): number => backoffDelay(5_000, 300_000, attempts - 1);

export class Courier {
  readonly #ports: CourierPorts;
  readonly #routes = new Map<string, Route>();

  constructor(ports: CourierPorts) {
    this.#ports = ports;
  }

  /**
   * Starts the deliveries that are due, without waiting for them.
   * @param scale A factor that is applied to all delays.
   */
  look(targets: readonly AlertTarget[], alerts: readonly Alert[], scale: number): void {
    const now_ms = this.#ports.env.now_ms();
    const serial = alerts.reduce((highest, alert) => Math.max(highest, alert.serial), 0);
    for (const uuid of this.#routes.keys())
      if (!targets.some((target) => target.uuid === uuid)) this.#routes.delete(uuid);
    for (const target of targets) {
      const route = this.#routeOf(target);
      if (route.busy) continue;
      const repeated = toRepeat(target, alerts);
      if (serial <= target.delivered) {
        if (repeated.length > 0 && now_ms >= Math.max(route.repeat_at_ms, route.not_before_ms))
          void this.#deliver(route, target, repeated, serial, scale);
        continue;
      }
      if (route.waiting?.serial !== serial)
        route.waiting = { serial, changed_ms: now_ms, since_ms: route.waiting?.since_ms ?? now_ms };
      const gather_ms = this.#ports.gather_ms * scale;
      const due_ms = Math.min(
        route.waiting.changed_ms + gather_ms,
        route.waiting.since_ms + max_gatherings * gather_ms,
      );
      if (now_ms < Math.max(due_ms, route.not_before_ms)) continue;
      const owed = owedTo(target, Math.max(target.delivered, route.accepted), alerts);
      void this.#deliver(route, target, [...new Set([...owed, ...repeated])], serial, scale);
    }
  }

  /** Returns the current delivery failures, each with the UUID of its target. */
  failures(): readonly (readonly [string, DeliveryFailure])[] {
    const now_ms = this.#ports.env.now_ms();
    return [...this.#routes].flatMap(([uuid, { failure, not_before_ms }]) => {
      const retry_in_s = Math.max(0, Math.ceil((not_before_ms - now_ms) / 1000));
      return failure === null ? [] : [[uuid, { ...failure, retry_in_s }] as const];
    });
  }

  #routeOf({ uuid }: AlertTarget): Route {
    const route = this.#routes.get(uuid) ?? {
      busy: false,
      waiting: null,
      accepted: 0,
      not_before_ms: 0,
      repeat_at_ms: 0,
      failure: null,
    };
    this.#routes.set(uuid, route);
    return route;
  }

  async #deliver(
    route: Route,
    target: AlertTarget,
    owed: readonly Alert[],
    serial: number,
    scale: number,
  ): Promise<void> {
    const { env, send, record } = this.#ports;
    const is_new = serial > target.delivered;
    route.busy = true;
    try {
      if (owed.length > 0) {
        await send(target, owed);
        route.accepted = serial;
        route.not_before_ms = env.now_ms() + between_messages_ms * scale;
        route.repeat_at_ms = env.now_ms() + repeat_every_ms * scale;
        if (is_new) env.log('info', 'sent alerts', { target: target.name, count: owed.length });
      }
      if (is_new) await record(target, serial, route.accepted > target.delivered);
      route.waiting = null;
      route.failure = null;
    } catch (error) {
      const attempts = (route.failure?.attempts ?? 0) + 1;
      route.failure = { error: (error as Error).message, attempts };
      route.not_before_ms = env.now_ms() + retryMs(attempts) * scale;
      env.log('warn', 'cannot deliver alerts; retrying later', { target: target.name, ...route.failure });
    } finally {
      route.busy = false;
    }
  }
}
