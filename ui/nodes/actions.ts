/** Builds the actions for a node, except for a drain, which has a plan. */
import type { Action } from '../actions/action.ts';
import { plural } from '../format.ts';

export function undrainNode(name: string, move_back: boolean, allow_restart: boolean): Action {
  const options = [...(move_back ? [] : ['--no-return']), ...(allow_restart ? ['--allow-restart'] : [])];
  return {
    title: `Undrain ${name}`,
    verb: 'Undrain',
    text: 'The node accepts instances again.',
    commands: [['node', 'undrain', ...options, name]],
    jobs: [[{ OP_ID: 'OP_NODE_UNDRAIN', node_name: name, move_back, allow_restart }]],
  };
}

export function setOffline(name: string, offline: boolean): Action {
  return {
    title: `Mark ${name} ${offline ? 'offline' : 'online'}`,
    verb: offline ? 'Mark offline' : 'Mark online',
    text: offline
      ? 'Jobs no longer contact the node, and no instance is started on it. This does not fence the host or move its guests.'
      : 'The node takes part in jobs and accepts instances again.',
    commands: [['node', 'modify', '--offline', offline ? 'yes' : 'no', name]],
    jobs: [[{ OP_ID: 'OP_NODE_SET_PARAMS', node_name: name, offline }]],
  };
}

export function moveReplicas(name: string, count: number): Action {
  return {
    title: `Move the secondary replicas off ${name}`,
    verb: 'Move',
    text: `This rebuilds ${plural(count, 'replica')} on other nodes, one at a time. An instance cannot fail over until its new replica is in sync.`,
    commands: [['node', 'evacuate', '--secondary-only', name]],
    jobs: [[{ OP_ID: 'OP_NODE_EVACUATE', node_name: name, mode: 'secondary-only' }]],
  };
}

export function powerCycleNode(name: string, guests: readonly string[], is_leader: boolean): Action {
  return {
    title: `Power-cycle ${name}`,
    verb: 'Power-cycle',
    text: `The host is reset at once, and its guests are not shut down first.${is_leader ? ' It is the leader, so the cluster will elect another one.' : ''}`,
    loses: [
      'All data that the host has not written to disk',
      ...(guests.length > 0 ? [`The memory and unsaved data of ${guests.join(', ')}`] : []),
    ],
    confirm: name,
    commands: [['node', 'powercycle', ...(is_leader ? ['--force'] : []), name]],
    jobs: [[{ OP_ID: 'OP_NODE_POWERCYCLE', node_name: name, force: is_leader }]],
  };
}

export function removeNode(name: string): Action {
  return {
    title: `Remove ${name}`,
    verb: 'Remove',
    text: 'To rejoin, the host needs a new join token.',
    loses: [`The membership of ${name} in the cluster, with its tags and parameters`],
    confirm: name,
    commands: [['node', 'remove', name]],
    jobs: [[{ OP_ID: 'OP_NODE_REMOVE', node_name: name }]],
  };
}
