import { Fragment } from 'preact';
import { isMember, may } from '../api/session.ts';
import { href } from '../shell/router.ts';

type Section = 'instances' | 'nodes';

/** The name is plain text if the user may not open its page. */
const ObjectLink = ({ to, name }: { readonly to: Section; readonly name: string }) =>
  may(to === 'nodes' ? 'node' : 'instance', 'read', name) || (to === 'instances' && isMember('viewer')) ? (
    <a href={href(to, name)}>{name}</a>
  ) : (
    <span>{name}</span>
  );

export const NodeLink = ({ name }: { readonly name: string }) => <ObjectLink to="nodes" name={name} />;

export const InstanceLink = ({ name }: { readonly name: string }) => (
  <ObjectLink to="instances" name={name} />
);

const max_links = 12;

/** Links to several objects, separated by commas. A long list is cut short. */
export function Links({ to, names }: { readonly to: Section; readonly names: readonly string[] }) {
  return (
    <span>
      {names.slice(0, max_links).map((name, at) => (
        <Fragment key={name}>
          {at > 0 && ', '}
          <ObjectLink to={to} name={name} />
        </Fragment>
      ))}
      {names.length > max_links && ` and ${names.length - max_links} more`}
    </span>
  );
}
