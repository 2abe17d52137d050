// The init container. Copies the configuration and sets node.zone from a Kubernetes node's label.
//   node read-zone.mjs NODE LABEL SOURCE-FILE TARGET-FILE
import { readFileSync, writeFileSync } from 'node:fs';
import { callApi } from './kubernetes-api.mjs';

const [nodeName, label, source, target] = process.argv.slice(2);
const node = await callApi('GET', `/api/v1/nodes/${nodeName}`);
const zone = node?.metadata.labels?.[label];
const config = JSON.parse(readFileSync(source, 'utf8'));
if (zone) config.node = { ...config.node, zone };
writeFileSync(target, JSON.stringify(config, null, 2));
console.log(zone ? `the zone is ${zone}` : `no zone: ${nodeName} has no label ${label}`);
