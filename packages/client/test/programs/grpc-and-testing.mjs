// The generated client imports @cashe/proto lazily, and the store imports a part of it at once.
import { connectGrpc } from '@cashe/client/grpc';
import { TestCluster } from '@cashe/testing';

console.log(JSON.stringify([typeof connectGrpc, typeof TestCluster]));
