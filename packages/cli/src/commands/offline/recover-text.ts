/** What `cashe recover` says to people. */
import type { RecoveryReport } from '@cashe/server/process';
import { table } from '../../io/table.js';

export function surveyText({ groups, lostGroups, members, ...node }: RecoveryReport): string {
  const rows = groups.map((one) => [
    `${one.group}`,
    one.from,
    one.voters.join(' '),
    `${one.committedIndex}`,
    `${one.lastTerm}`,
    `${one.lastIndex}`,
    one.newestEntry ?? 'never',
    one.newestEntryAgeMs === undefined ? '' : ageText(one.newestEntryAgeMs),
  ]);
  const head = ['GROUP', 'LOG OF', 'VOTERS', 'COMMITTED', 'LAST TERM', 'LAST', 'NEWEST ENTRY', ''];
  const others = members.map((one) => [one.nodeId, one.clientAddress, one.answer]);
  const lost = lostGroups.map(({ group, nodes }) => [`group ${group}`, nodes.join(' ')]);
  return [
    `directory  ${node.directory}\nnode       ${node.nodeId}\ncluster    ${node.clusterId}\n`,
    table(head, rows),
    ...(lostGroups.length === 0 ? [] : [table(['NOT HERE', 'WAS ON'], lost)]),
    ...(others.length === 0 ? [] : [table(['MEMBER', 'CLIENTS', 'ASKED NOW'], others)]),
  ].join('\n');
}

const units = [
  ['days', 86_400_000],
  ['hours', 3_600_000],
  ['minutes', 60_000],
] as const;

/** In the largest unit of which there are two or more. */
function ageText(ageMs: number): string {
  const [unit, unitMs] = units.find(([, ms]) => ageMs >= 2 * ms) ?? (['seconds', 1_000] as const);
  return `${Math.floor(ageMs / unitMs)} ${unit} ago`;
}

/** Before it is done: what may be lost, and what becomes of the others. */
export function consequencesText(report: RecoveryReport): string {
  const { nodeId, groups, lostGroups, members } = report;
  const others = members.map((member) => member.nodeId).join(', ') || 'all others';
  const unsure = groups.filter(({ committedIndex, lastIndex }) => lastIndex > committedIndex);
  return [
    `cashe recover makes ${nodeId} the only voter of ${namesOf(report)}, with what it has:`,
    '- LOST FOR GOOD is every write that was acknowledged by other voters and is not in this',
    '  log. There may be any number after the last entry above; nobody can count them any more.',
    '  So may be changes of permissions and settings: a right taken away lately may be back.',
    ...unsure.flatMap(({ group, committedIndex }) => [
      `- What follows entry ${committedIndex} of group ${group} here may never have been`,
      '  committed. It counts now.',
    ]),
    ...lostGroups.map(({ group }) => {
      return `- EVERY KEY of group ${group} is lost, if it begins anew: no log of it was given.`;
    }),
    ...(report.isWhole
      ? [
          `- ${others}: out for good. Never start them on the data directories they had; on`,
          `  empty ones, with --leaderaddr set to ${nodeId}, they join again.`,
        ]
      : [`- ${others}: out of ${namesOf(report)} for good, but not of the others.`]),
    '- If another node survived, too, recover only one: the one with the highest LAST TERM, among',
    '  equals the highest LAST. --dry-run shows both.',
    ...(report.isWhole && groups.length + lostGroups.length > 1
      ? [
          '  That is for group 0. Name the data directories of the others with --from=DIR: each',
          '  group of keys goes on from the log that has most of it.',
        ]
      : []),
    '',
  ].join('\n');
}

export function afterText(report: RecoveryReport): string {
  const { nodeId, isWhole } = report;
  const next = isWhole
    ? [
        'Start it with its usual command. When it serves, start every other node on an empty',
        `directory with --leaderaddr=${report.clientAddress} (the client address of ${nodeId}),`,
        'in place of any other --leaderaddr, also with a genesis file. Without it they would',
        'bootstrap a second, empty cluster.',
      ]
    : [
        'Start it with its usual command. The other nodes that are left get replicas again by',
        'themselves; remove those that are lost: cashe leave ID --replace.',
      ];
  return [`${nodeId} is the only voter of ${namesOf(report)}.`, ...next, ''].join('\n');
}

function namesOf({ groups, lostGroups }: RecoveryReport): string {
  const all = [...groups, ...lostGroups].map(({ group }) => group).sort((a, b) => a - b);
  const numbers = all.join(', ');
  return all.length === 1 ? `group ${numbers}` : `groups ${numbers}`;
}
