/** A command line for Redis commands. */
import type { VNode } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { Dialog } from '../ui/dialog.js';
import { DatabaseSelect } from '../ui/fields.js';
import { Failure, Scroll, Stored } from '../ui/parts.js';
import { useLoad } from '../ui/use-load.js';
import { CommandInput } from './command-input.js';
import type { Shell } from './shell.js';
import { wordsOf } from './words.js';

const LINE_CHARACTERS_MAX = 2_000;

export function CommandsPage({ shell }: { shell: Shell }): VNode {
  const [version, setVersion] = useState(0);
  const [flush, setFlush] = useState<{ line: string; target: string } | undefined>(undefined);
  const { error } = useLoad((signal) => shell.loadTable(signal), [shell]);
  const log = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => {
    const output = log.current!.parentElement!;
    output.scrollTop = output.scrollHeight;
  }, [version]);
  const render = (): void => setVersion((before) => before + 1);
  const run = (line: string): void => {
    void shell.run(line).then(render);
    render();
  };
  const runOrConfirm = (line: string): void => {
    const name = wordsOf(line)?.[0]?.toLowerCase();
    if (name === 'flushall') setFlush({ line, target: 'all databases' });
    else if (name === 'flushdb') setFlush({ line, target: `db ${shell.db}` });
    else run(line);
  };
  const select = (db: number): void => {
    shell.db = db;
    render();
  };
  return (
    <>
      <div class="row fields">
        <h1 class="grow">Command line</h1>
        <DatabaseSelect value={shell.db} isDisabled={shell.isQueueing} onSelect={select} />
      </div>
      <Failure error={error} />
      <div class="card stack">
        <Scroll label="Output" class="value mono transcript">
          <div ref={log} role="log">
            {shell.exchanges.length === 0 && (
              <p class="muted">Enter a Redis command, quoted as in redis-cli. HELP lists them.</p>
            )}
            {shell.exchanges.map(({ id, prompt, line, output, isError }) => (
              <div key={id}>
                <p>
                  <span class="prompt">{prompt}</span>{' '}
                  <Stored text={line.slice(0, LINE_CHARACTERS_MAX)} />
                  {line.length > LINE_CHARACTERS_MAX && '…'}
                </p>
                <p class={isError ? 'reply error' : 'reply'}>{output ?? '…'}</p>
              </div>
            ))}
          </div>
        </Scroll>
        <CommandInput shell={shell} run={runOrConfirm} />
      </div>
      {flush && (
        <Dialog
          title="Delete all keys"
          action="Delete all keys"
          isDangerous
          confirm={async () => run(flush.line)}
          onClose={() => setFlush(undefined)}
        >
          <p>Deletes every key of {flush.target}. This cannot be undone.</p>
        </Dialog>
      )}
    </>
  );
}
