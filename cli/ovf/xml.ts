/**
 * Reads XML by local names and ignores namespaces. The tools that write OVF use four different namespaces and
 * arbitrary prefixes, so neither is reliable.
 */

import { DOMParser, type Element } from '@xmldom/xmldom';

export type { Element };

/** Thrown for an invalid or unsupported OVF package. The message is worded to follow the name of the file. */
export class OvfError extends Error {}

const max_depth = 100;

/** @throws OvfError if the text is not well-formed XML, has a DOCTYPE, or is nested too deeply */
export function parseXml(text: string): Element {
  const root = rootOf(text);
  for (let level = [root], depth = 1; level.length > 0; depth += 1) {
    if (depth > max_depth) throw new OvfError(`its elements are nested more than ${max_depth} deep`);
    level = level.flatMap((element) => [...element.children]);
  }
  return root;
}

function rootOf(text: string): Element {
  // Refuse a DOCTYPE, because its entities could refer to local files or expand to gigabytes.
  if (/<!DOCTYPE/i.test(text)) throw new OvfError('it has a DOCTYPE, which a descriptor may not have');
  let problem = '';
  const onError = (level: string, message: string): void => {
    if (level === 'warning') return;
    problem ||= message;
    throw new Error(message);
  };
  try {
    return new DOMParser({ onError }).parseFromString(text.trimStart(), 'text/xml').documentElement!;
  } catch (error) {
    throw new OvfError(`it is not well-formed XML: ${(problem || (error as Error).message).slice(0, 200)}`);
  }
}

export function attribute(element: Element | undefined, name: string): string | undefined {
  return [...(element?.attributes ?? [])].find(({ localName }) => localName === name)?.value;
}

/** OVF 0.9 and oVirt write `<Section xsi:type="ovf:DiskSection_Type">` for `<DiskSection>`. */
function kindOf(element: Element): string {
  const { localName } = element;
  const type = localName === 'Section' || localName === 'Content' ? attribute(element, 'type') : undefined;
  return (type?.replace(/^.*:|_Type$/g, '') ?? localName ?? '').toLowerCase();
}

function ofKind(elements: Iterable<Element>, kinds: readonly string[]): readonly Element[] {
  const wanted = kinds.map((kind) => kind.toLowerCase());
  return [...elements].filter((element) => wanted.includes(kindOf(element)));
}

export function children(parent: Element | undefined, ...kinds: readonly string[]): readonly Element[] {
  return ofKind(parent?.children ?? [], kinds);
}

export function descendants(parent: Element | undefined, ...kinds: readonly string[]): readonly Element[] {
  return ofKind(parent?.getElementsByTagName('*') ?? [], kinds);
}

/** Returns the trimmed text of the first child of this kind, or undefined if it is missing or empty. */
export function childText(parent: Element | undefined, kind: string): string | undefined {
  return children(parent, kind)[0]?.textContent?.trim() || undefined;
}
