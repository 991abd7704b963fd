/** Reads values from libvirt's XML documents. */

import { attribute, children, type Element, OvfError, parseXml } from '../../ovf/xml.ts';
import { ImportError } from '../types.ts';

/** Quotes text from a document for a message. */
export const quoted = (text: string): string => JSON.stringify(text.slice(0, 200));

export function parseDocument(text: string, kind: string): Element {
  try {
    const root = parseXml(text);
    if (root.localName === kind) return root;
    throw new ImportError(`its XML has the root element ${quoted(root.tagName)}, but "${kind}" is expected`);
  } catch (error) {
    throw error instanceof OvfError ? new ImportError(error.message) : error;
  }
}

/** Returns the elements at a path such as `devices/disk`. */
export function all(parent: Element | undefined, path: string): readonly Element[] {
  const start = parent === undefined ? [] : [parent];
  return path.split('/').reduce((found, name) => found.flatMap((each) => children(each, name)), start);
}

export const has = (parent: Element | undefined, ...paths: readonly string[]): boolean =>
  paths.some((path) => all(parent, path).length > 0);

/** Returns the first text at a path such as `os/type`, `os/type@arch` or `@type`, unless it is empty. */
export function value(parent: Element | undefined, path: string): string | undefined {
  const [elements, name] = path.split('@');
  const element = elements ? all(parent, elements)[0] : parent;
  return (name === undefined ? element?.textContent?.trim() : attribute(element, name)) || undefined;
}

export function wholeNumber(what: string, text: string | undefined, min: number, max: number): number {
  if (text === undefined) throw new ImportError(`${what} is missing`);
  if (/^\d+$/.test(text) && Number(text) >= min && Number(text) <= max) return Number(text);
  throw new ImportError(`${what} is ${quoted(text)}: expected a whole number from ${min} to ${max}`);
}

/** Sorts the devices of one bus as the guest finds them. Unless all have an address, their order stays. */
export function byAddress(devices: readonly Element[]): readonly Element[] {
  const parts = ['controller', 'bus', 'slot', 'function', 'target', 'unit'];
  if (!devices.every((device) => value(device, 'address@slot') ?? value(device, 'address@unit')))
    return devices;
  const position = (device: Element): number =>
    parts.reduce((sum, part) => sum * 256 + (Number(value(device, `address@${part}`)) || 0), 0);
  return devices.toSorted((a, b) => position(a) - position(b));
}
