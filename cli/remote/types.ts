export interface RemoteSettings {
  /** The name under which `skein remote add` has stored these settings, if they come from there. */
  readonly name?: string | undefined;
  /** The addresses of the cluster's nodes. Each is `HOST`, `HOST:PORT` or a URL without a path. */
  readonly endpoints: readonly string[];
  /** The origins of the nodes that were learned earlier, beginning with the one that answered last. */
  readonly known?: readonly string[];
  readonly remember?: (known: readonly string[]) => void;
  readonly token?: string | undefined;
  readonly session?: { readonly cookie: string; readonly csrf_token: string } | undefined;
  /** The name that each node's certificate must have. The default is the host of its endpoint. */
  readonly server_name?: string | undefined;
  /** PEM certificates to trust instead of the workstation's CAs. */
  readonly ca?: string | undefined;
  /** How long a request is repeated while no node can answer it. */
  readonly timeout_ms?: number;
}
