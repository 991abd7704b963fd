import { Fragment } from 'preact';
import { href } from '../shell/router.ts';

type Section = 'instances' | 'nodes';

export const NodeLink = ({ name }: { readonly name: string }) => <a href={href('nodes', name)}>{name}</a>;

export const InstanceLink = ({ name }: { readonly name: string }) => (
  <a href={href('instances', name)}>{name}</a>
);

const max_links = 12;

/** Links to several objects, separated by commas. A long list is cut short. */
export function Links({ to, names }: { readonly to: Section; readonly names: readonly string[] }) {
  return (
    <span>
      {names.slice(0, max_links).map((name, at) => (
        <Fragment key={name}>
          {at > 0 && ', '}
          <a href={href(to, name)}>{name}</a>
        </Fragment>
      ))}
      {names.length > max_links && ` and ${names.length - max_links} more`}
    </span>
  );
}
