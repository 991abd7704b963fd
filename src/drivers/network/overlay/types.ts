/** What a host needs to know of a private network, besides its members. */

export interface OverlayPlan {
  readonly vni: number;
  readonly nat: boolean;
}
