/** Builds the URLs at which the other nodes serve the current page. */

export interface KnownNodes {
  /** The name of the node that answered. */
  readonly own: string;
  readonly nodes: readonly { readonly name: string; readonly pip: string; readonly offline: boolean }[];
}

const default_port = '5080';
const max_links = 8;

const hostOf = (address: string): string => (address.includes(':') ? `[${address}]` : address);

export function nodeLinks({ own, nodes }: KnownNodes, here: URL): { name: string; url: string }[] {
  // The name of a node need not be in the DNS, so names are used only if this page was reached by one.
  const by_name = nodes.some(({ name }) => name === here.hostname);
  // The port of a proxy or a tunnel says nothing about the ports of the nodes.
  const is_direct = by_name || nodes.some(({ pip }) => hostOf(pip) === here.hostname);
  const port = is_direct ? here.port || '443' : default_port;
  return nodes
    .filter(({ name, offline }) => name !== own && !offline)
    .slice(0, max_links)
    .map(({ name, pip }) => ({
      name,
      url: `https://${by_name ? name : hostOf(pip)}:${port}${here.pathname}${here.search}`,
    }));
}
