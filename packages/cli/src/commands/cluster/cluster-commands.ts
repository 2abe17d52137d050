/** Implements the commands that show and change membership, leadership and shard placement. */
import { Member, type StatusResponse } from '@cashe/proto';
import type { CallOptions } from '../../connection/call-options.js';
import type { OpenCluster } from '../../connection/cluster-client.js';
import { withCluster } from '../../connection/with-cluster.js';
import type { Io } from '../../io/io.js';
import type { Actions } from '../../program/actions.js';
import { exitCodes } from '../../program/exit-codes.js';
import { membersText, responsesOf } from './cluster-text.js';
import { groupsJson, groupsText } from './groups-text.js';
import { untilLeft } from './leave-progress.js';
import { merge } from './merge-command.js';
import { collectSteps } from './node-steps.js';
import { confirmedOutages, findOutages, localLayout, metaLayout } from './outages.js';
import { split } from './split-command.js';
import { collectStatus, showStatus } from './status-command.js';

type ClusterActions = Pick<
  Actions,
  | 'status'
  | 'groups'
  | 'members'
  | 'leave'
  | 'readmit'
  | 'cordon'
  | 'uncordon'
  | 'move'
  | 'split'
  | 'merge'
  | 'cancel'
  | 'transfer'
>;

export function clusterActions(open: OpenCluster, io: Io): ClusterActions {
  return {
    status: (options) => showStatus(open, io, options),
    groups: (options) => showGroups(open, io, options),
    members: async (options) => {
      const { members } = await withCluster(open, options, (api) => api.listMembers());
      if (options.json) await io.write(membersJson(members));
      else await io.write(membersText(members, await collectSteps(open, options)));
      return exitCodes.ok;
    },
    leave: async (nodeId, options) => {
      await withCluster(open, options, (api) => {
        const leave = () => api.removeMember({ nodeId, replace: options.replace });
        return untilLeft({ open, io, options, nodeId, isPatient: options.isPatient }, leave);
      });
      const next = options.replace
        ? `one new data directory may join as ${nodeId}`
        : `nobody can join as ${nodeId} until cashe readmit ${nodeId}`;
      await io.write(`${nodeId} left the cluster: ${next}\n`);
      return exitCodes.ok;
    },
    readmit: async (id, options) => {
      await withCluster(open, options, (api) => api.readmitMember({ nodeId: id }));
      await io.write(`one new data directory may join as ${id}\n`);
      return exitCodes.ok;
    },
    cordon: async (id, options) => {
      await withCluster(open, options, (api) => api.cordonMember({ nodeId: id }));
      await io.write(`${id} is cordoned: its leaderships and votes move to other nodes\n`);
      return exitCodes.ok;
    },
    uncordon: async (id, options) => {
      await withCluster(open, options, (api) => api.uncordonMember({ nodeId: id }));
      await io.write(`${id} may lead and vote\n`);
      return exitCodes.ok;
    },
    move: async (group, from, to, options) => {
      await withCluster(open, options, (api) => api.moveReplica({ group, from, to }));
      await io.write(`shard ${group} moves from ${from} to ${to}: see cashe groups for progress\n`);
      return exitCodes.ok;
    },
    split: (group, into, { ignoreLearned, ...options }) =>
      split(open, io, { group, into, ...(ignoreLearned && { ignoreLearned }) }, options),
    merge: (request, options) => merge(open, io, request, options),
    cancel: async (options) => {
      const place = await withCluster(open, options, async (api) => {
        const { nextKeyGroups } = (await api.getSettings()).settings;
        const { group } = await api.cancelReshard();
        return nextKeyGroups === '' ? `shard ${group}` : 'their former shards';
      });
      await io.write(`keys return to ${place}: see cashe groups for progress\n`);
      return exitCodes.ok;
    },
    transfer: async (id, options) => {
      const { leader } = await withCluster(open, options, (api) =>
        api.transferLeadership({ nodeId: id, group: options.group }),
      );
      const who = leader === undefined ? 'leadership transferred' : `${leader.nodeId} leads`;
      await io.write(`${who}\n`);
      return exitCodes.ok;
    },
  };
}

async function showGroups(
  open: OpenCluster,
  io: Io,
  options: CallOptions & { readonly json: boolean },
): Promise<number> {
  const ask = async (): Promise<readonly StatusResponse[]> =>
    responsesOf(await collectStatus(open, options));
  const responses = await ask();
  // ListMembers needs the meta group's leader. Without one, use a node's local view of the layout.
  const isMetaDown = findOutages(responses, metaLayout(responses)).length > 0;
  const places = isMetaDown
    ? { ...(await localLayout(open, options)), waitsFor: [], progress: undefined }
    : await withCluster(open, options, (api) => api.listMembers());
  const outages = await confirmedOutages(responses, places, ask);
  await io.write((options.json ? groupsJson : groupsText)(responses, places, outages));
  return outages.length > 0 ? exitCodes.unavailable : exitCodes.ok;
}

function membersJson(members: readonly Member[]): string {
  return `${JSON.stringify(members.map(Member.toJSON), null, 2)}\n`;
}
