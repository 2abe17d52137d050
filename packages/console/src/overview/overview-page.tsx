import type { VNode } from 'preact';
import { useLayoutEffect, useState } from 'preact/hooks';
import type { Api } from '../api/client.js';
import { keyCountOf, type Overview } from '../api/overview.js';
import { count, counted } from '../ui/format.js';
import { Card } from '../ui/parts.js';
import { type Action, ActionDialog } from './actions.js';
import { Charts } from './charts.js';
import { toleranceOf, toleranceText } from './failure-tolerance.js';
import { Nodes, Shards } from './tables.js';

export function OverviewPage(props: { api: Api; overview: Overview | undefined }): VNode {
  const { api, overview } = props;
  const [action, setAction] = useState<Action | undefined>(undefined);
  const isResharding = Boolean(overview?.progress?.slots_to_move);
  useLayoutEffect(() => {
    // Once the split or merge has ended, this dialog would undo the next one.
    if (!isResharding && action?.kind === 'cancel') setAction(undefined);
  }, [isResharding, action]);
  return (
    <>
      <div class="row title">
        <h1>Overview</h1>
        <span class="muted grow">{overview && summaryOf(overview)}</span>
        <button
          type="button"
          disabled={overview === undefined}
          onClick={() => setAction({ kind: 'backup' })}
        >
          Download backup
        </button>
      </div>
      {overview && (
        <>
          <Survival overview={overview} />
          <Charts overview={overview} />
          {overview.moves.length > 0 && <Moves overview={overview} act={setAction} />}
          {overview.suggested_key_groups && (
            <Suggestions text={overview.suggested_key_groups} act={setAction} />
          )}
          <Nodes overview={overview} act={setAction} />
          <Shards overview={overview} act={setAction} />
        </>
      )}
      {action && overview && (
        <ActionDialog
          api={api}
          action={action}
          overview={overview}
          onClose={() => setAction(undefined)}
        />
      )}
    </>
  );
}

function summaryOf(overview: Overview): string {
  const shards = overview.shards.filter(({ slots }) => slots > 0);
  const keyCount = keyCountOf(overview);
  return [
    counted(overview.nodes.length, 'node'),
    counted(shards.length, 'shard'),
    ...(keyCount === undefined ? [] : [counted(keyCount, 'key')]),
  ].join(' · ');
}

function Survival({ overview }: { overview: Overview }): VNode | null {
  const tolerance = toleranceOf(overview);
  if (tolerance === undefined) return null;
  return (
    <p class={tolerance.failures === 0 ? 'notice warn' : 'muted'}>
      The cluster now survives {toleranceText(tolerance, overview)}.
    </p>
  );
}

function Suggestions({ text, act }: { text: string; act(action: Action): void }): VNode {
  return (
    <Card title="Suggested key groups">
      <p>Commands on these keys often span shards. They run faster if their keys share one.</p>
      {text.split(', ').map((patterns) => (
        <div key={patterns} class="row">
          <span class="mono grow">{patterns}</span>
          <button
            type="button"
            aria-label={`Add key group ${patterns}`}
            onClick={() => act({ kind: 'addGroup', patterns })}
          >
            Add key group
          </button>
        </div>
      ))}
    </Card>
  );
}

function Moves(props: { overview: Overview; act(action: Action): void }): VNode {
  const { moves, progress } = props.overview;
  const bar = (done: number, total: number, what: string): VNode | false =>
    total > 0 && (
      <label>
        {count(done)} of {count(total)} {what}
        <progress value={done} max={total} />
      </label>
    );
  return (
    <Card title="Moves in progress">
      {progress && bar(progress.replicas_in_place, progress.replicas_wanted, 'replicas in place')}
      {progress && bar(progress.slots_moved, progress.slots_to_move, 'slots moved')}
      <ul>
        {moves.map((move) => (
          <li key={move}>{move}</li>
        ))}
      </ul>
      {progress && progress.slots_to_move > 0 && (
        <button type="button" onClick={() => props.act({ kind: 'cancel' })}>
          Undo split or merge
        </button>
      )}
    </Card>
  );
}
