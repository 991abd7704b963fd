/** Finds out whether Pacemaker manages a domain, which may then run on another host with the same disks. */

import { descendants, type Element } from '../../ovf/xml.ts';
import { type GuestState, ImportError, type SourceHost } from '../types.ts';
import { nameOf } from './domain.ts';
import { all, parseDocument, value } from './elements.ts';

const query = 'if command -v cibadmin >/dev/null; then cibadmin --query --scope resources; fi';

const setting = (resource: Element, set: string, name: string): string =>
  value(
    all(resource, `${set}/nvpair`).find((each) => value(each, '@name') === name),
    '@value',
  ) ?? '';

/**
 * There is no remedy, because Pacemaker runs its guests as transient domains, which vanish when it stops
 * them.
 */
function stateOfResource(resource: Element): GuestState {
  const what = `the Pacemaker resource ${value(resource, '@id')}`;
  if (setting(resource, 'meta_attributes', 'target-role').toLowerCase() === 'stopped')
    return { obstacles: [], unknown: `${what} is disabled, but may not have stopped on another host` };
  const reason = `it is ${what} (disable that, and import the resource's XML file)`;
  return { obstacles: [{ reason, remedy: null }], unknown: null };
}

/** Returns a function that gives the state of a domain, by its name. */
export function pacemakerOn(host: SourceHost): (name: string) => Promise<GuestState> {
  const names = new Map<string, Promise<string | null>>();
  function nameIn(path: string): Promise<string | null> {
    const name =
      names.get(path) ??
      host
        .text(path)
        .then((text) => nameOf(parseDocument(text, 'domain')))
        .catch((error: unknown) => (error instanceof ImportError ? null : Promise.reject(error)));
    names.set(path, name);
    return name;
  }
  return async (name) => {
    const text = await host.attempt(['sh', '-c', query]);
    let unknown = text === null ? 'its host has Pacemaker, which does not answer' : null;
    const resources = text ? descendants(parseDocument(text, 'resources'), 'primitive') : [];
    for (const resource of resources.filter((each) => value(each, '@type') === 'VirtualDomain')) {
      const managed = await nameIn(setting(resource, 'instance_attributes', 'config'));
      if (managed === name) return stateOfResource(resource);
      if (managed === null)
        unknown = `the XML of the Pacemaker resource ${value(resource, '@id')} cannot be read`;
    }
    return { obstacles: [], unknown };
  };
}
