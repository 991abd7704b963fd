import type { AskSite } from '../protocol.ts';

export interface SiteClient {
  readonly ask: AskSite;
}
