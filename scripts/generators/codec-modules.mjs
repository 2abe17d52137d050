// The modules that generate-codecs.mjs writes, by their path in packages/.
//
// A module lists its `imports` and its `exports`. For a message M, `readM` and `writeM` handle a
// nested message, and `decodeM` and `encodeM` a whole buffer. Readers skip unknown fields, unless
// the module `isStrict`: then they reject those, and also a singular field that occurs twice.
// The members of a oneof are separate optional fields.
//
// If a module `hasRequests`, any protobuf library may have written its messages. Its readers merge
// the occurrences of a message field, as protobuf demands, and name a number that is too large.
//
// `messages` adapts a message to the type that the program uses:
//
//   proto            its name in proto/, if that differs
//   kind             the value of an added `kind` property
//   inherits         numbers that `readM` copies from its second argument
//   isRequest        treat this message as in a module that `hasRequests`
//   only             the fields to read and write, if not all
//   fields           for some fields:
//     name             the name of the property
//     kind, type       the scalar kind or the message to use instead of the declared one
//     isOptional       false if an absent field is zero
//     zeroIsAbsent     zero, false, '' and [] are undefined
//     isOmitted        an absent field has no property, rather than an undefined one
//     decode, encode   imported functions that convert a value
//     max              an imported limit on the number of items
//     acceptsUnpacked  also read repeated integers that are not packed
//
// Replicas decode ops and log entries when they apply them. A change in how a field of these is
// read therefore needs a new log format.

const names = (text) => text.trim().split(/\s+/);
const each = (verbs, messages) =>
  names(messages).flatMap((message) => names(verbs).map((verb) => verb + message));

const view = { kind: 'bytes' };
const absentIfZero = { zeroIsAbsent: true };
const omittedIfZero = { zeroIsAbsent: true, isOmitted: true };
const zeroIfAbsent = { isOptional: false };
const code = { decode: 'readCode' };
const traceparent = { ...omittedIfZero, decode: 'checkedTraceparent' };
const collectionType = { ...omittedIfZero, decode: 'collectionTypeOf' };
const replicaRole = { decode: 'roleOf' };
const consistency = { decode: 'knownConsistency' };

const codecImports = [
  "import { createReader, createWriter } from '../../wire/wire.js';",
  "import type { WireReader } from '../../wire/wire-reader.js';",
  "import type { WireWriter } from '../../wire/wire-writer.js';",
];

const sessionBodies = {
  imports: [
    ...codecImports.with(0, "import { createReader } from '../../wire/wire.js';"),
    "import { CodecError } from '../../errors.js';",
    "import { BATCH_OPS_MAX, TERM_REPORTS_MAX } from '../../limits.js';",
    "import { readCode, readConsistency, readOutcome } from '../../wire/enums.js';",
    "import { exceptionFields, exceptionOf } from '../op-exception.js';",
    "import { checkedTraceparent } from '../traceparent.js';",
  ],
  exports: [
    ...each('read write', 'ClientHello WriteBatch ReadBatch OpenSession CloseSession'),
    ...each('read write', 'ServerHello WriteResponse ReadResponse SessionCallResponse GroupLeader'),
    ...each('read write', 'TermsRequest TermsResponse'),
    'writeOpException',
  ],
  messages: {
    ClientHello: {
      kind: 'hello',
      fields: {
        protocolVersions: { acceptsUnpacked: true },
        acceptsLargeMessages: omittedIfZero,
        knowsKeyGroups: omittedIfZero,
        runsAcrossShards: omittedIfZero,
        knowsRedisHash: omittedIfZero,
      },
    },
    WriteBatch: {
      kind: 'write',
      fields: {
        traceparent,
        shedOps: omittedIfZero,
      },
    },
    ReadBatch: {
      kind: 'read',
      fields: {
        traceparent,
        shedOps: omittedIfZero,
        clientConfirms: omittedIfZero,
        isLease: omittedIfZero,
        consistency: { decode: 'readConsistency' },
      },
    },
    TermsRequest: {
      kind: 'terms',
      fields: { groups: { max: 'TERM_REPORTS_MAX', acceptsUnpacked: true } },
    },
    TermsResponse: { kind: 'terms', fields: { reports: { max: 'TERM_REPORTS_MAX' } } },
    OpenSession: { kind: 'open' },
    CloseSession: { kind: 'close' },
    ServerHello: {
      kind: 'hello',
      fields: {
        limits: zeroIfAbsent,
        servesWaits: omittedIfZero,
        acceptsMixedBatches: omittedIfZero,
        servesTerms: omittedIfZero,
        servesLeases: omittedIfZero,
        survivorUid: omittedIfZero,
        usesRedisHash: omittedIfZero,
      },
    },
    WriteResponse: {
      proto: 'WriteAnswer',
      kind: 'write',
      fields: {
        code,
        outcome: { decode: 'readOutcome' },
        exceptions: { max: 'BATCH_OPS_MAX', decode: 'exceptionOf', encode: 'exceptionFields' },
        keepsResults: omittedIfZero,
        leasedIndex: omittedIfZero,
      },
    },
    OpException: { fields: { code, result: view } },
    ReadResponse: {
      proto: 'ReadAnswer',
      kind: 'read',
      fields: {
        code,
        results: { max: 'BATCH_OPS_MAX' },
        unconfirmed: { isOmitted: true },
        leasedIndex: omittedIfZero,
      },
    },
    ReadResult: {
      fields: {
        code,
        loadToken: omittedIfZero,
        near: { isOmitted: true },
        exactToken: omittedIfZero,
        stalePeriodMs: { isOmitted: true },
        defaultTtlMs: { isOmitted: true },
      },
    },
    SessionCallResponse: { proto: 'SessionAnswer', kind: 'session', fields: { code } },
    GroupLeader: { kind: 'leader', fields: { pauseMs: { isOmitted: true } } },
  },
};

const opValues = {
  imports: [
    ...codecImports,
    "import { createRequestReader } from '../../wire/request-reader.js';",
    "import { changeKindNumber, changeKindOf, collectionTypeOf, gapReasonNumber, gapReasonOf, watchPhaseNumber, watchPhaseOf } from '../value-enums.js';",
  ],
  exports: [
    ...each('decode encode', 'ClearRange ClearPage CountPage ChangesRange WatchRequest'),
    ...each('decode encode', 'CacheRead NearState LeaseRequest'),
    ...each('decode write', 'ScanPage WatchPart TransactionResult'),
    ...names('decodeScanRange encodeTextRange decodeStepArguments encodeStep writeKeyCondition'),
  ],
  messages: {
    ClearRange: { fields: { keyLayout: omittedIfZero } },
    NearState: { fields: { hasLease: omittedIfZero } },
    WatchRequest: {
      isRequest: true,
      fields: { keysOnly: omittedIfZero, currentValues: omittedIfZero },
    },
    WatchPosition: { isRequest: true },
    ClearPage: { proto: 'ClearResponse' },
    Step: { fields: { renewTtl: absentIfZero } },
    StepArguments: { proto: 'Step', fields: { renewTtl: absentIfZero } },
    TextRange: { proto: 'ScanRange' },
    ScanRange: { fields: { start: view, end: view, delimiter: view } },
    ScanPage: {
      proto: 'ScanResponse',
      fields: {
        cursor: view,
        slots: omittedIfZero,
        keyEpoch: omittedIfZero,
        keyLayout: omittedIfZero,
        keptLocks: omittedIfZero,
        functionTags: omittedIfZero,
      },
    },
    ScannedKey: { fields: { key: view, type: collectionType } },
    CountPage: {
      proto: 'CountResponse',
      fields: { cursor: view, slots: omittedIfZero, keyEpoch: omittedIfZero },
    },
    WatchPart: {
      proto: 'WatchResponse',
      fields: { phase: { ...collectionType, decode: 'watchPhaseOf', encode: 'watchPhaseNumber' } },
    },
    Change: {
      fields: {
        kind: { decode: 'changeKindOf', encode: 'changeKindNumber' },
        key: view,
        type: collectionType,
      },
    },
    WatchGap: { fields: { reason: { decode: 'gapReasonOf', encode: 'gapReasonNumber' } } },
    TransactionResult: { proto: 'TransactionResponse' },
  },
};

const stored = {
  isStrict: true,
  imports: [
    "import { binaryOf, bytesOfBinary, CodecError, seenOnce, type WireReader, type WireWriter } from '@cashe/codec';",
    "import { knownCode } from '../known-code.js';",
  ],
  exports: [
    ...each('read write', 'BatchEnvelope StateDigest EntryPart MoveKeysCommand RoundPremises'),
    'readOpException',
  ],
  messages: {
    BatchEnvelope: { fields: { verdicts: { name: 'rejections', type: 'LoggedRejection' } } },
    LoggedRejection: { proto: 'Verdict', fields: { code: { decode: 'knownCode' } } },
    OpException: { fields: { code: { decode: 'knownCode' }, result: view } },
    SeenKey: { fields: { key: { decode: 'binaryOf', encode: 'bytesOfBinary' } } },
    EntryPart: { fields: { data: { name: 'bytes' } } },
    MoveKeysCommand: { fields: { keys: { ...view, ...zeroIfAbsent } } },
  },
};

const topology = {
  imports: [
    "import { createReader, type WireReader } from '@cashe/codec';",
    "import { roleOf } from '../replica-role.js';",
  ],
  exports: ['decodeTopology'],
  messages: {
    Topology: {
      proto: 'WatchTopologyResponse',
      only: names(
        'clusterId appliedIndex members leaders replicas slots keyGroups usesRedisHash isResharding ' +
          'idempotencyTtlMs recoveries survivorUid',
      ),
    },
    Member: {
      only: names('nodeId nodeUid clientAddress role leaving zone cordoned'),
      fields: { role: replicaRole },
    },
    GroupLeader: { only: names('group term nodeId'), fields: { nodeId: absentIfZero } },
    ReplicaPlace: {
      only: names('group nodeId role leaving leader'),
      fields: { role: replicaRole },
    },
  },
};

const subscriptions = {
  imports: [
    "import { createReader, createWriter, type WireReader, type WireWriter } from '@cashe/codec';",
  ],
  exports: ['encodeSubscribeRequest', 'decodeSubscribeResponse'],
  messages: {
    SubscribeRequest: {
      only: names('binaryChannels binaryPatterns binaryShardChannels clusterId'),
    },
    PublishedMessage: {
      fields: {
        channel: { ...view, ...zeroIfAbsent },
        pattern: view,
        message: { ...view, ...zeroIfAbsent },
      },
    },
  },
};

const unaryRequests = {
  hasRequests: true,
  imports: [
    "import { CodecError, createRequestReader, TRANSACTION_CONDITIONS_MAX, TRANSACTION_OPS_MAX, type WireReader } from '@cashe/codec';",
    "import { knownConsistency } from '../consistency.js';",
  ],
  exports: [
    ...each('decode', 'GetRequest SetRequest DeleteRequest ScanRequest ClearRequest'),
    ...each('decode', 'GetManyRequest SetManyRequest DeleteManyRequest InvalidateTagRequest'),
    ...each('decode', 'HasRequest TouchRequest IncrementRequest CountRequest TransactionRequest'),
    ...each('decode', 'AcquireRequest RenewRequest GetHolderRequest'),
    ...each('read', 'SetRequest DeleteRequest TouchRequest IncrementRequest OpKey'),
  ],
  messages: {
    GetRequest: { fields: { consistency } },
    GetManyRequest: { fields: { consistency } },
    HasRequest: { fields: { consistency } },
    OpKey: { only: ['key'] },
    TransactionRequest: {
      fields: {
        conditions: { max: 'TRANSACTION_CONDITIONS_MAX' },
        ops: { ...view, max: 'TRANSACTION_OPS_MAX' },
        elseOps: { ...view, max: 'TRANSACTION_OPS_MAX' },
      },
    },
  },
};

/** The requests that ts-proto would misread: those with a message field or a 64-bit number. */
const clusterRequests = {
  hasRequests: true,
  imports: ["import { createRequestReader, type WireReader } from '@cashe/codec';"],
  exports: each(
    'decode',
    'AddMemberRequest ChangeSettingsRequest ConfigureNodeRequest SetAccessRequest',
  ),
  messages: {},
};

const groupMessage = (kind, fields = {}) => ({ kind, inherits: ['from', 'to', 'term'], fields });

const peerMessages = {
  imports: [
    "import { binaryOf, bytesOfBinary, CodecError, createReader, createWriter, RECENCY_HINTS_MAX, type WireReader, type WireWriter } from '@cashe/codec';",
    "import { HELD_INDEXES_MAX, ownCopy } from '../peer-fields.js';",
  ],
  exports: [
    ...each('read write', 'AppendResponse HeartbeatRequest HeartbeatResponse EntryTrace'),
    ...each('read write', 'ReadIndexRequest ReadIndexResponse PauseNotice PauseResponse'),
    ...each('read write', 'DigestReport DigestDecision GroupNotice'),
    ...each('decode encode', 'FoundRequest FoundResponse'),
    'readEntry',
  ],
  messages: {
    AppendResponse: groupMessage('appendEntriesResponse', { rolledBack: absentIfZero }),
    HeartbeatRequest: {
      ...groupMessage('heartbeatRequest', {
        clusterTimeMs: { name: 'clusterTime' },
        heldIndexes: { ...absentIfZero, max: 'HELD_INDEXES_MAX' },
      }),
      only: names('leaderCommit readRound clusterTimeMs commitIndex heldIndexes caughtUpIndex'),
    },
    HeartbeatResponse: groupMessage('heartbeatResponse', {
      rolledBack: absentIfZero,
      stopping: absentIfZero,
    }),
    ReadIndexRequest: groupMessage('readIndexRequest', {
      recencyHints: { max: 'RECENCY_HINTS_MAX', decode: 'binaryOf', encode: 'bytesOfBinary' },
      confirmsTerm: absentIfZero,
    }),
    ReadIndexResponse: groupMessage('readIndexResponse'),
    PauseNotice: { ...groupMessage('pauseNotice'), only: names('number ms') },
    PauseResponse: groupMessage('pauseResponse'),
    DigestDecision: { proto: 'DigestVerdict' },
    GroupNotice: { fields: { state: view } },
    // The genesis record stays encoded, so that the fields of a newer release are not dropped.
    FoundRequest: { fields: { genesis: { ...view, decode: 'ownCopy' } } },
    FoundResponse: {
      fields: { genesis: { ...view, decode: 'ownCopy' }, settingHashes: omittedIfZero },
    },
  },
};

export const codecModules = {
  'core/codec/src/session/gen/bodies.ts': sessionBodies,
  'core/codec/src/ops/gen/values.ts': opValues,
  'core/store/src/log/gen/stored.ts': stored,
  'client/src/transport/gen/topology.ts': topology,
  'client/src/streams/subscribe/gen/messages.ts': subscriptions,
  'core/engine/src/handlers/gen/requests.ts': unaryRequests,
  'server/src/frontends/grpc/gen/cluster-requests.ts': clusterRequests,
  'server/src/rpc/gen/peer-messages.ts': peerMessages,
};
