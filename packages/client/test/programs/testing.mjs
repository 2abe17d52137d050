// Input for a bundler: the in-memory cluster, whose store imports a part of @cashe/proto.
import { TestCluster } from '@cashe/testing';

console.log(JSON.stringify(typeof TestCluster));
