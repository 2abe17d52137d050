/** JSON schemas and OpenAPI descriptions of the cluster routes. */
import { ADDRESS_BYTES_MAX, SLOT_COUNT } from '@cashe/codec';
import { requestSchema, responseSchema } from './proto-json.js';
import {
  body,
  errorResponse,
  jsonResponse,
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
/** Schema for a group number or count. Each shard needs a hash slot, so SLOT_COUNT is the limit. */
const groupFrom = (minimum: number): Schema => {
  return { type: 'integer', minimum, maximum: SLOT_COUNT };
};

const cache = objectOf(settingSchemas(cacheSettings));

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
  readonly planSplit: Schema;
  readonly merge: Schema;
  readonly cancel: Schema;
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
        responseSchema('StatusResponse', { cache }),
      ),
      ...otherErrors,
    },
  },
  list: {
    operationId: 'listMembers',
    summary: 'Lists the members and the replica placement, as known to the leader',
    querystring: timeoutQuery,
    response: {
      200: jsonResponse('Members.', responseSchema('ListMembersResponse')),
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
        responseSchema('AddMemberResponse'),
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
    body: requestSchema('MoveReplicaRequest', { group: groupFrom(1), from: nodeId, to: nodeId }),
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
      'Responds once the split is recorded; the member list reports its progress. One split or ' +
      'merge runs at a time. Splitting group 0 moves all of its keys to the new groups.',
    querystring: timeoutQuery,
    body: requestSchema('SplitGroupRequest', { group: groupFrom(0), into: groupFrom(2) }),
    response: {
      200: jsonResponse(
        'The new groups.',
        responseSchema('SplitGroupResponse', { group: integer }),
        outcomeHeader,
      ),
      ...otherErrors,
    },
  },
  planSplit: {
    operationId: 'planSplit',
    summary: 'Describes a split without starting it',
    description: 'Lists the key groups, the size of each shard and the commands that would fail.',
    querystring: timeoutQuery,
    body: requestSchema('PlanSplitRequest', { group: groupFrom(0), into: groupFrom(2) }),
    response: {
      200: jsonResponse('The plan.', responseSchema('PlanSplitResponse')),
      ...otherErrors,
    },
  },
  merge: {
    operationId: 'mergeGroup',
    summary: 'Merges a shard online into the shard of an adjacent slot range',
    description:
      'Responds once the merge is recorded; the member list reports its progress. The cluster ' +
      'picks each shard that is not named. The request fails if the data would not fit.',
    querystring: timeoutQuery,
    body: requestSchema('MergeGroupRequest', { group: groupFrom(0), into: groupFrom(0) }),
    response: {
      200: jsonResponse('The two shards.', responseSchema('MergeGroupResponse'), outcomeHeader),
      ...otherErrors,
    },
  },
  cancel: {
    operationId: 'cancelReshard',
    summary: 'Undoes the split or merge in progress',
    description:
      'Responds once that is recorded. The slots that have moved then return online, and the ' +
      'member list reports the progress.',
    querystring: timeoutQuery,
    body: body({}, []),
    response: {
      200: jsonResponse(
        'The shard that gets its slots back.',
        responseSchema('CancelReshardResponse'),
        outcomeHeader,
      ),
      404: errorResponse('No split or merge is running (NOT_FOUND).'),
      ...otherErrors,
    },
  },
  transfer: {
    operationId: 'transferLeadership',
    summary: 'Transfers leadership to `node_id`, or by default to the best reachable voter',
    querystring: timeoutQuery,
    body: requestSchema('TransferLeadershipRequest', { group: groupFrom(0), node_id: nodeId }),
    response: {
      200: jsonResponse(
        'The new leader.',
        responseSchema('GroupLeader', { group: integer }),
        outcomeHeader,
      ),
      409: errorResponse(
        'The transfer failed (ABORTED). If its outcome is unknown, the leader may change.',
      ),
      ...otherErrors,
    },
  },
};
