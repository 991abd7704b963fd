/**
 * Wraps the agent's core (Raft, leases and all else that guests depend on) for use by one supervised service,
 * such as alerts or the remote API. Node.js passes an asynchronous context on to every timer, promise and
 * socket, and the supervisor uses that context to tell which service an error belongs to. A call through this
 * wrapper leaves the service's context, so that work which the core starts for a service is never mistaken
 * for the service's own. Callbacks run in the service's context again.
 */

export interface Border {
  /** Runs `act` in the context of the core. */
  outside<T>(act: () => T): T;
  /** Returns a replacement for a method that registers a callback, or null for any other method. */
  subscription(method: string): ((register: Callable, args: readonly unknown[]) => unknown) | null;
}

export type Callable = (...args: readonly unknown[]) => unknown;

/**
 * These properties are not wrapped, because they start no work in the core. The state is also read too often
 * to be wrapped.
 */
const passed_keys: ReadonlySet<string> = new Set(['state', 'options', 'file', 'requests']);

export function viewOf<Parts extends object>(parts: Parts, border: Border): Parts {
  const views = new WeakMap<object, unknown>();

  function wrap(value: unknown): unknown {
    if (typeof value !== 'object' || value === null || isData(value)) return value;
    if (!views.has(value))
      views.set(
        value,
        value instanceof Map ? new Map([...value].map(([key, one]) => [key, wrap(one)])) : forward(value),
      );
    return views.get(value);
  }

  function forward(target: object): object {
    const view = {};
    for (const key of keysOf(target)) {
      const call: Callable = (...args) => {
        const result = border.outside(() =>
          Reflect.apply(Reflect.get(target, key) as Callable, target, args),
        );
        // `then()` creates a promise in the service's context, so an unhandled rejection counts as the
        // service's failure.
        return result instanceof Promise ? result.then() : result;
      };
      const subscribe = border.subscription(key);
      const method: Callable = subscribe ? (...args) => subscribe(call, args) : call;
      const get = (): unknown => {
        const value: unknown = Reflect.get(target, key);
        if (passed_keys.has(key)) return value;
        return typeof value === 'function' ? method : wrap(value);
      };
      Object.defineProperty(view, key, { get, enumerable: true });
    }
    return view;
  }

  return forward(parts) as Parts;
}

function isData(value: object): boolean {
  return (
    Array.isArray(value) || ArrayBuffer.isView(value) || value instanceof Set || value instanceof Promise
  );
}

/** Returns the object's property names, including the methods that it inherits from classes. */
function keysOf(target: object): ReadonlySet<string> {
  const keys = new Set<string>();
  for (let at = target; at !== null && at !== Object.prototype; at = Object.getPrototypeOf(at))
    for (const key of Object.getOwnPropertyNames(at)) if (key !== 'constructor') keys.add(key);
  return keys;
}
