version: v2
clean: true
plugins:
  - local: [node, node_modules/.bin/protoc-gen-ts_proto]
    out: packages/proto/src/gen
    strategy: all
    opt:
      - env=both
      - esModuleInterop=true
      - importSuffix=.js
      - outputServices=grpc-js
      - outputJsonMethods=true
      - outputIndex=false
      - outputTypeRegistry=false
      - annotateFilesWithVersion=false
      - exportCommonSymbols=false
      - forceLong=number
      - useJsTypeOverride=true
      - oneof=unions-value
      - useOptionals=none
      - useExactTypes=false
      - useDate=false
      - unrecognizedEnum=false
      - enumsAsLiterals=true
      - removeEnumPrefix=true
  # The messages that the store writes, without services: the store must not load grpc-js.
  - local: [node, node_modules/.bin/protoc-gen-ts_proto]
    out: packages/proto/src/gen-log
    strategy: all
    types: [cashe.raft.v1.EntryHeader, cashe.raft.v1.NodeRecord]
    opt:
      - env=browser
      - importSuffix=.js
      - outputServices=none
      - outputJsonMethods=false
      - outputPartialMethods=false
      - comments=false
      - annotateFilesWithVersion=false
      - exportCommonSymbols=false
      - forceLong=number
      - oneof=unions-value
      - unrecognizedEnum=false
      - enumsAsLiterals=true
      - removeEnumPrefix=true
