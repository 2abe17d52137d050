/** Schemas of the cluster routes. */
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
/** Of groups there are never more than slots. */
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
  role: { ...part, description: 'What is committed: what counts now.' },
  leaving: flag,
  cordoned: { ...flag, description: 'Leaders and new votes are kept away from it.' },
  zone: { ...text, description: 'Where it stands (`node.zone`); empty: not told.' },
  leader: flag,
  match_index: integer,
};
const becomes = { ...part, description: 'What a change under way makes of it.' };
const member = named('Member', objectOf({ ...memberParts, becomes }, Object.keys(memberParts)));

const members: Schema = { type: 'array', items: member };

const replicaPlace = named(
  'ReplicaPlace',
  objectOf({
    group: integer,
    node_id: text,
    replica_id: integer,
    role: { ...part, description: 'In its group, by what is committed; `none`: not taken in yet.' },
    leaving: { ...flag, description: 'It goes as soon as its group can do without it.' },
    leader: flag,
  }),
);
const waitsFor: Schema = {
  type: 'array',
  items: text,
  description:
    'What is still to come until every node has its share of the groups of keys, a sentence ' +
    'each, for people; empty: nothing is.',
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
  description: 'How far that has come; absent: nothing is still to come, or nobody knows yet.',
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
  version: { type: 'string', description: 'Of the software.' },
  waiting_for: { type: 'string', description: 'Empty when the node serves.' },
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
    summary: 'The node that is asked, as it sees the cluster',
    querystring: timeoutQuery,
    response: {
      200: jsonResponse(
        'Status; `cache` once the node belongs to a cluster.',
        objectOf({ ...statusParts, cache }, Object.keys(statusParts)),
      ),
      ...otherErrors,
    },
  },
  list: {
    operationId: 'listMembers',
    summary: 'The members, and which node has replicas of which group, as the leader knows them',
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
      'The node that is asked dials the address, and the cluster admits who answers there with ' +
      'this id. Asking again, for a member too, changes nothing.',
    querystring: timeoutQuery,
    body: body(
      {
        node_id: nodeId,
        raft_address: {
          type: 'string',
          maxLength: ADDRESS_BYTES_MAX,
          description: 'Where it listens for peers, HOST:PORT.',
        },
      },
      ['node_id', 'raft_address'],
    ),
    response: {
      200: jsonResponse(
        'It is a member.',
        objectOf({ cluster_id: text, replica_id: integer, members }),
        outcomeHeader,
      ),
      ...otherErrors,
    },
  },
  remove: {
    operationId: 'removeMember',
    summary: 'Removes a member; answered once it is gone',
    description:
      'Nobody can join under its id until it is readmitted; with `replace` one new data ' +
      'directory can.',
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
    summary: 'Lets one new data directory join under the id of a removed node',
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
    summary: 'Keeps leaders and new votes away from a node',
    description:
      'It hands over what it leads, and a spare takes its vote when there is one. It stays a ' +
      'member, with all that it holds; asking again changes nothing.',
    ...cordonParts('It is cordoned.'),
  },
  uncordon: {
    operationId: 'uncordonMember',
    summary: 'Lets a cordoned node lead and vote again',
    ...cordonParts('It is not cordoned.'),
  },
  move: {
    operationId: 'moveReplica',
    summary: 'Moves a replica of a group of keys to a node that has none',
    description:
      'Answered once it is recorded; the list of the members tells how far it is. What balancing ' +
      'would take back at once is refused.',
    querystring: timeoutQuery,
    body: body({ group: groupFrom(1), from: nodeId, to: nodeId }, ['group', 'from', 'to']),
    response: {
      200: jsonResponse(
        'It is on its way.',
        objectOf({ group: integer, from: text, to: text }),
        outcomeHeader,
      ),
      404: errorResponse('No member has this id (NOT_FOUND).'),
      ...otherErrors,
    },
  },
  split: {
    operationId: 'splitGroup',
    summary: "Hands a part of a group's keys over to new groups, while calls go on",
    description:
      'Answered once it is recorded; the list of the members tells how far it is. One group at a ' +
      'time, and for good. Group 0 has keys only while there is no other, and gives all away.',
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
    summary: 'Hands leadership over; without `node_id` to the best voter that answers',
    querystring: timeoutQuery,
    body: body({ group: groupFrom(0), node_id: nodeId }, []),
    response: {
      200: jsonResponse(
        'Who leads now.',
        objectOf({ group: integer, term: integer, node_id: text, client_address: text }),
        outcomeHeader,
      ),
      409: errorResponse('The voter did not take over, or could not (ABORTED): who led leads on.'),
      ...otherErrors,
    },
  },
};
