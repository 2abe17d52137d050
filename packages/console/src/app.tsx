/** The frame around the pages: navigation, cluster health, theme and sign-in. */

import type { VNode } from 'preact';
import { useEffect, useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks';
import { Api, hasCode, messageOf } from './api/client.js';
import { noticesOf } from './api/overview.js';
import { ChannelsPage } from './channels/channels-page.js';
import { CommandsPage } from './commands/commands-page.js';
import { clearHistory } from './commands/history.js';
import { Shell } from './commands/shell.js';
import { KeysPage } from './keys/keys-page.js';
import { LivePage } from './live/live-page.js';
import { Login } from './login.js';
import { toleranceOf } from './overview/failure-tolerance.js';
import { OverviewPage } from './overview/overview-page.js';
import { counted, timeOfDay } from './ui/format.js';
import { Badge } from './ui/parts.js';
import { goTo, linkTo, useRoute } from './ui/route.js';
import { UsagePage } from './usage/usage-page.js';
import { type Polled, useOverview } from './use-overview.js';

const titles: Readonly<Record<string, string>> = {
  overview: 'Overview',
  usage: 'Usage',
  keys: 'Keys',
  commands: 'Commands',
  channels: 'Pub/sub',
  live: 'Live',
};
const TOKEN_ITEM = 'cashe.token';
const THEME_ITEM = 'cashe.theme';

export function App(): VNode {
  const [token, setToken] = useState(sessionStorage.getItem(TOKEN_ITEM) ?? '');
  const api = useMemo(() => new Api(token), [token]);
  const changeToken = (next: string): void => {
    sessionStorage.setItem(TOKEN_ITEM, next);
    clearHistory();
    setToken(next);
  };
  // A new `key` prop remounts Session, which discards all data loaded with the previous token.
  return <Session key={token} api={api} setToken={changeToken} />;
}

function Session({ api, setToken }: { api: Api; setToken(token: string): void }): VNode {
  const route = useRoute();
  const page = Object.hasOwn(titles, route.page) ? route.page : 'overview';
  const polled = useOverview(api, page);
  const shell = useMemo(() => new Shell(api), [api]);
  // A command that is still running would never show its reply on another page.
  useEffect(() => () => shell.cancel(), [shell, page]);
  const main = useRef<HTMLElement>(null);
  const isRejected = hasCode(polled.error, 'UNAUTHENTICATED', 'PERMISSION_DENIED');
  const seesAll = polled.overview && !polled.overview.key_counts_hidden;
  const showsLogin = isRejected || route.page === 'login';
  useEffect(() => {
    document.title = `${showsLogin ? 'Sign in' : titles[page]} · Cashe console`;
  }, [page, showsLogin]);
  const signIn = (token: string): void => {
    if (route.page === 'login') goTo({ page: 'overview' });
    setToken(token);
  };
  return (
    <>
      <header class="top">
        <button type="button" class="skip" onClick={() => main.current?.focus()}>
          Skip to content
        </button>
        <span class="brand">
          <img src="icon.svg" alt="" width={26} height={26} />
          Cashe
        </span>
        <nav class="tabs" aria-label="Pages">
          {Object.entries(titles).map(([name, title]) => (
            <a
              key={name}
              href={linkTo({ page: name })}
              aria-current={name === page && !showsLogin ? 'page' : undefined}
            >
              {title}
            </a>
          ))}
        </nav>
        <div class="row">
          {!isRejected && <Health {...polled} />}
          <ThemeButton />
          {api.token !== '' && (
            <button type="button" class="small" onClick={() => setToken('')}>
              Sign out
            </button>
          )}
          {api.token === '' && !showsLogin && (
            <button type="button" class="small" onClick={() => goTo({ page: 'login' })}>
              Sign in
            </button>
          )}
        </div>
      </header>
      <main ref={main} tabIndex={-1}>
        {showsLogin ? (
          <Login reason={isRejected ? messageOf(polled.error) : ''} signIn={signIn} />
        ) : (
          <div class="stack">
            <Problems {...polled} />
            {page === 'overview' && <OverviewPage api={api} overview={polled.overview} />}
            {page === 'usage' && <UsagePage overview={polled.overview} />}
            {page === 'keys' && <KeysPage api={api} route={route} seesAll={seesAll} />}
            {page === 'commands' && <CommandsPage shell={shell} />}
            {page === 'channels' && <ChannelsPage api={api} />}
            {page === 'live' && <LivePage api={api} overview={polled.overview} />}
          </div>
        )}
      </main>
    </>
  );
}

function Health({ overview, error }: Polled): VNode {
  const problems = overview?.problems.length ?? 0;
  const notices = noticesOf(overview).length;
  let badge = <Badge tone="good">Healthy</Badge>;
  if (error !== undefined) badge = <Badge tone="bad">Disconnected</Badge>;
  else if (overview === undefined) badge = <Badge>Connecting</Badge>;
  else if (problems > 0) badge = <Badge tone="bad">{counted(problems, 'problem')}</Badge>;
  else if (notices > 0) badge = <Badge tone="warn">{counted(notices, 'notice')}</Badge>;
  else if (toleranceOf(overview)?.failures === 0) badge = <Badge tone="warn">No redundancy</Badge>;
  return <output aria-label="Cluster health">{badge}</output>;
}

function Problems({ overview, error }: Polled): VNode | null {
  if (error !== undefined) {
    const age = overview && ` The data shown is from ${timeOfDay(overview.time_ms)}.`;
    return (
      <p class="notice bad">
        {messageOf(error)}. The console keeps trying.{age}
      </p>
    );
  }
  return (
    <>
      <Sentences label="Problems" tone="bad" sentences={overview?.problems ?? []} />
      <Sentences label="Notices" tone="warn" sentences={noticesOf(overview)} />
    </>
  );
}

function Sentences(props: {
  label: string;
  tone: string;
  sentences: readonly string[];
}): VNode | null {
  if (props.sentences.length === 0) return null;
  return (
    <section class={`notice ${props.tone}`} aria-label={props.label}>
      <ul>
        {props.sentences.map((sentence) => (
          <li key={sentence}>{sentence}</li>
        ))}
      </ul>
    </section>
  );
}

/** The theme follows the system until the user chooses one. */
function ThemeButton(): VNode {
  const [chosen, setChosen] = useState(localStorage.getItem(THEME_ITEM) ?? '');
  useLayoutEffect(() => document.documentElement.setAttribute('data-theme', chosen), [chosen]);
  const isDark = chosen ? chosen === 'dark' : matchMedia('(prefers-color-scheme: dark)').matches;
  const toggle = (): void => {
    const next = isDark ? 'light' : 'dark';
    localStorage.setItem(THEME_ITEM, next);
    setChosen(next);
  };
  return (
    <button type="button" class="small" onClick={toggle}>
      {isDark ? 'Light' : 'Dark'}
      <span class="hidden"> theme</span>
    </button>
  );
}
