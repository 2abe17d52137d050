import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { Api } from './api/client.js';
import { Failure, onFields } from './ui/parts.js';

interface LoginProps {
  /** Why the node rejected the caller, if it did. */
  readonly reason: string;
  signIn(token: string): void;
}

export function Login({ reason, signIn }: LoginProps): VNode {
  const [error, setError] = useState<unknown>(undefined);
  const submit = onFields((field) => {
    const token = field('token').trim();
    if (/^[!-~]+$/.test(token)) new Api(token).json('cluster').then(() => signIn(token), setError);
    else setError(new Error('A token consists of ASCII letters, digits and punctuation.'));
  });
  return (
    <form class="card stack login" onSubmit={submit}>
      <h1>Sign in</h1>
      {reason !== '' && <p class="notice warn">{reason}</p>}
      <p class="muted">
        The console acts with the permissions of your token, which stays in this tab until you close
        it.
      </p>
      <label>
        Access token
        <input name="token" type="password" autocomplete="off" required />
      </label>
      <Failure error={error} />
      <button type="submit" class="primary">
        Sign in
      </button>
    </form>
  );
}
