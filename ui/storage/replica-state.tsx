/** The state of a mirrored instance's secondary replica, in the words of the cluster. */

import { mirrorText } from '../../src/errors/released-messages.ts';
import { capitalized } from '../actions/refusal-text.ts';
import { Badge } from '../components/badge.tsx';

/** Every other value of the query field `mirror`, including `unknown`, is not healthy. */
export const isInSync = (mirror: string | null): boolean => mirror === 'in sync';

export const replicaText = (mirror: string): string => capitalized(mirrorText(mirror));

export const ReplicaState = ({ mirror }: { readonly mirror: string }) =>
  isInSync(mirror) ? <Badge tone="ok">In sync</Badge> : <Badge tone="warn">{replicaText(mirror)}</Badge>;
