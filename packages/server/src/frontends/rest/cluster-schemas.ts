/** JSON schemas and OpenAPI descriptions of the cluster routes. */
import { ADDRESS_BYTES_MAX, SLOT_COUNT } from '@cashe/codec';
import {
  body,
  errorResponse,
  jsonResponse,
  named,
  nodeId,
  objectOf,
  otherErrors,
  outcomeHeader,
  removalQuery,
  type Schema,
  timeoutQuery,
} from './schemas.js';
import { cacheSettings, settingSchemas } from './settings-json.js';

const text: Schema = { type: 'string' };
const integer: Schema = { type: 'integer' };
const flag: Schema = { type: 'boolean' };
/** Schema for a group number or count. Each shard needs a hash slot, so SLOT_COUNT is the limit. */
const groupFrom = (minimum: number): Schema => {
  return { type: 'integer', minimum, maximum: SLOT_COUNT };
};

const part = { type: 'string', enum: ['voter', 'learner', 'none'] };
const memberParts: Schema = {
  node_id: text,
  node_uid: text,
  client_address: text,
  raft_address: text,
  replica_id: integer,
  role: { ...part, description: 'The role in the committed configuration.' },
  leaving: flag,
  cordoned: { ...flag, description: 'The node gets no leaders and no new voters.' },
  zone: { ...text, description: 'The failure zone (`node.zone`); empty if not set.' },
  leader: flag,
  match_index: integer,
};
const becomes = { ...part, description: 'The role after the change that is in progress.' };
const member = named('Member', objectOf({ ...memberParts, becomes }, Object.keys(memberParts)));

const members: Schema = { type: 'array', items: member };

const replicaPlace = named(
  'ReplicaPlace',
  objectOf({
    group: integer,
    node_id: text,
    replica_id: integer,
    role: { ...part, description: 'Committed role in its group; `none` if not added yet.' },
    leaving: { ...flag, description: 'The replica is removed as soon as that is safe.' },
    leader: flag,
  }),
);
const waitsFor: Schema = {
  type: 'array',
  items: text,
  description:
    'Pending rebalancing steps, one human-readable sentence each; empty if there are none.',
};
const replicas: Schema = { type: 'array', items: replicaPlace };
const places = { members, replicas, waits_for: waitsFor };
const progress = named('MoveProgress', {
  ...objectOf({
    replicas_in_place: integer,
    replicas_wanted: integer,
    slots_moved: integer,
    slots_to_move: integer,
  }),
  description: 'Rebalancing progress; absent if nothing is pending or progress is not known yet.',
});

const group = named(
  'Group',
  objectOf({
    group: integer,
    replica_id: integer,
    role: { type: 'string', enum: ['follower', 'preCandidate', 'candidate', 'leader'] },
    term: integer,
    leader: objectOf({ node_id: text, term: integer, client_address: text }),
    commit_index: integer,
    last_index: integer,
    snapshot_index: integer,
    revision: integer,
    entries: integer,
    bytes: integer,
    evictions: integer,
    expiries: integer,
    sessions: integer,
    cluster_time_ms: integer,
    hits: integer,
    misses: integer,
  }),
);

const cache = objectOf(settingSchemas(cacheSettings));

const statusParts: Schema = {
  cluster_id: { type: 'string', description: 'Empty until the node belongs to a cluster.' },
  node_id: text,
  node_uid: text,
  client_address: text,
  raft_address: text,
  version: { type: 'string', description: 'The software version.' },
  waiting_for: { type: 'string', description: 'Why the node is not serving; empty if it is.' },
  uptime_ms: integer,
  groups: { type: 'array', items: group },
  members,
};

function cordonParts(done: string): Schema {
  return {
    querystring: timeoutQuery,
    params: objectOf({ id: nodeId }),
    body: body({}, []),
    response: {
      200: jsonResponse(done, objectOf({ node_id: text }), outcomeHeader),
      404: errorResponse('No member has this id (NOT_FOUND).'),
      ...otherErrors,
    },
  };
}

interface ClusterSchemas {
  readonly status: Schema;
  readonly list: Schema;
  readonly add: Schema;
  readonly remove: Schema;
  readonly readmit: Schema;
  readonly cordon: Schema;
  readonly uncordon: Schema;
  readonly move: Schema;
  readonly split: Schema;
  readonly transfer: Schema;
}

export const clusterSchemas: ClusterSchemas = {
  status: {
    operationId: 'status',
    summary: 'Returns the status of this node and its view of the cluster',
    querystring: timeoutQuery,
    response: {
      200: jsonResponse(
        'The status. `cache` is present once the node belongs to a cluster.',
        objectOf({ ...statusParts, cache }, Object.keys(statusParts)),
      ),
      ...otherErrors,
    },
  },
  list: {
    operationId: 'listMembers',
    summary: 'Lists the members and the replica placement, as known to the leader',
    querystring: timeoutQuery,
    response: {
      200: jsonResponse('Members.', objectOf({ ...places, progress }, Object.keys(places))),
      ...otherErrors,
    },
  },
  add: {
    operationId: 'addMember',
    summary: 'Adds a node that was started with `--wait-for-join`',
    description:
      'This node connects to the address, and the cluster admits the node there if it has the ' +
      'given id. The request is idempotent, even if the node is already a member.',
    querystring: timeoutQuery,
    body: body(
      {
        node_id: nodeId,
        raft_address: {
          type: 'string',
          maxLength: ADDRESS_BYTES_MAX,
          description: 'The peer address of the new node, HOST:PORT.',
        },
      },
      ['node_id', 'raft_address'],
    ),
    response: {
      200: jsonResponse(
        'The node is a member.',
        objectOf({ cluster_id: text, replica_id: integer, members }),
        outcomeHeader,
      ),
      ...otherErrors,
    },
  },
  remove: {
    operationId: 'removeMember',
    summary: 'Removes a member and responds once the removal is complete',
    description:
      'The id is banned until it is readmitted. With `replace`, one node with a new data ' +
      'directory may join under the id.',
    querystring: removalQuery,
    params: objectOf({ id: nodeId }),
    response: {
      200: jsonResponse('Removed.', objectOf({ node_id: text }), outcomeHeader),
      404: errorResponse('No member has this id (NOT_FOUND).'),
      ...otherErrors,
    },
  },
  readmit: {
    operationId: 'readmitMember',
    summary: 'Lets one node with a new data directory join under the id of a removed node',
    querystring: timeoutQuery,
    params: objectOf({ id: nodeId }),
    body: body({}, []),
    response: {
      200: jsonResponse('The id may be used again.', objectOf({ node_id: text }), outcomeHeader),
      404: errorResponse('No node with this id was removed (NOT_FOUND).'),
      ...otherErrors,
    },
  },
  cordon: {
    operationId: 'cordonMember',
    summary: 'Cordons a node, so that it is not chosen as a leader or as a new voter',
    description:
      'The node transfers its leaderships, and a spare node replaces it as a voter if one ' +
      'exists. It remains a member and keeps its data. The request is idempotent.',
    ...cordonParts('The node is cordoned.'),
  },
  uncordon: {
    operationId: 'uncordonMember',
    summary: 'Lets a cordoned node lead and vote again',
    ...cordonParts('The node is not cordoned.'),
  },
  move: {
    operationId: 'moveReplica',
    summary: 'Moves a replica of a shard to a node that has no replica of that shard',
    description:
      'Responds once the move is recorded; the member list reports its progress. A move that ' +
      'the rebalancer would immediately undo is rejected.',
    querystring: timeoutQuery,
    body: body({ group: groupFrom(1), from: nodeId, to: nodeId }, ['group', 'from', 'to']),
    response: {
      200: jsonResponse(
        'The move has started.',
        objectOf({ group: integer, from: text, to: text }),
        outcomeHeader,
      ),
      404: errorResponse('No member has this id (NOT_FOUND).'),
      ...otherErrors,
    },
  },
  split: {
    operationId: 'splitGroup',
    summary: 'Splits a shard online, migrating some of its keys to new shards',
    description:
      'Responds once the split is recorded; the member list reports its progress. One split runs ' +
      'at a time and cannot be undone. Splitting group 0 moves all of its keys to the new groups.',
    querystring: timeoutQuery,
    body: body({ group: groupFrom(0), into: groupFrom(2) }, ['group']),
    response: {
      200: jsonResponse(
        'The new groups.',
        objectOf({ group: integer, groups: { type: 'array', items: integer } }),
        outcomeHeader,
      ),
      ...otherErrors,
    },
  },
  transfer: {
    operationId: 'transferLeadership',
    summary: 'Transfers leadership to `node_id`, or by default to the best reachable voter',
    querystring: timeoutQuery,
    body: body({ group: groupFrom(0), node_id: nodeId }, []),
    response: {
      200: jsonResponse(
        'The new leader.',
        objectOf({ group: integer, term: integer, node_id: text, client_address: text }),
        outcomeHeader,
      ),
      409: errorResponse('The transfer failed and the leader is unchanged (ABORTED).'),
      ...otherErrors,
    },
  },
};
