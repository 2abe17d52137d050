// Creates the directories behind a pod's volumes.
import { chmodSync, chownSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

/** Resolves a downward API path such as metadata.name. */
export function fieldOf(pod, path) {
  return path.split('.').reduce((value, name) => value[name], pod);
}

async function storedFiles(api, resource, name, items) {
  const object = await api('GET', `${resource}/${name}`);
  if (object === undefined) throw new Error(`${resource}/${name} does not exist`);
  const wanted = items ?? Object.keys(object.data).map((key) => ({ key, path: key }));
  const encoding = resource === 'secrets' ? 'base64' : 'utf8';
  return wanted.map(({ key, path }) => [path, Buffer.from(object.data[key], encoding)]);
}

/** Returns pairs of a file name and its content. */
async function filesOf(api, pod, source) {
  const { configMap, secret, serviceAccountToken, downwardAPI, projected } = source;
  if (configMap) return storedFiles(api, 'configmaps', configMap.name, configMap.items);
  if (secret) return storedFiles(api, 'secrets', secret.name ?? secret.secretName, secret.items);
  if (downwardAPI) {
    return downwardAPI.items.map(({ path, fieldRef }) => [path, fieldOf(pod, fieldRef.fieldPath)]);
  }
  if (serviceAccountToken) {
    const path = `serviceaccounts/${pod.spec.serviceAccountName}/token`;
    return [[serviceAccountToken.path, (await api('POST', path, { spec: {} })).status.token]];
  }
  if (!projected) throw new Error(`unsupported volume: ${JSON.stringify(source)}`);
  return (await Promise.all(projected.sources.map((one) => filesOf(api, pod, one)))).flat();
}

/** Returns the volume's directory. A claim's directory lasts as long as the claim. */
export async function createVolume(api, pod, volume, podDirectory, claimsDirectory) {
  const group = pod.spec.securityContext.fsGroup ?? 0;
  let directory = join(podDirectory, 'volumes', volume.name);
  if (volume.persistentVolumeClaim) {
    const { claimName } = volume.persistentVolumeClaim;
    const claim = await api('GET', `persistentvolumeclaims/${claimName}`);
    if (!claim || claim.metadata.deletionTimestamp) throw new Error(`${claimName} does not exist`);
    directory = join(claimsDirectory, `${claimName}-${claim.metadata.uid}`);
  }
  mkdirSync(directory, { recursive: true });
  chownSync(directory, 0, group);
  chmodSync(directory, 0o2775);
  if (volume.persistentVolumeClaim || volume.emptyDir) return directory;
  const { defaultMode } = volume.configMap ?? volume.secret ?? volume.projected;
  for (const [name, content] of await filesOf(api, pod, volume)) {
    writeFileSync(join(directory, name), content, { mode: defaultMode });
  }
  return directory;
}
