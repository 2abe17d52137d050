/** Asks the meta group's leader, because a restarted node's log may lack the latest changes. */
import { type AdminCall, type AdminResponse, byNode, type Calls } from '@cashe/host';
import { type Pausing, pause } from './admission.js';

const CALL_TIMEOUT_MS = 10_000;
const AGAIN_MS = 100;

export type LeaderCalls = Pick<Calls, 'admin' | 'serving' | 'onServing'>;

/** Repeats the call whenever the node is serving, until the leader has returned a result. */
export function queryLeader(
  calls: LeaderCalls,
  nodeId: string,
  call: AdminCall,
  pausing: Pausing,
  use: (response: AdminResponse) => void,
): void {
  let isQuerying = false;
  const query = async (): Promise<void> => {
    if (isQuerying) return;
    isQuerying = true;
    while (calls.serving() && !pausing.signal.aborted) {
      const response = await new Promise<AdminResponse>((resolve) => {
        calls.admin(call, byNode(nodeId), CALL_TIMEOUT_MS, resolve);
      });
      if (response.result !== 'rejected') {
        stop();
        use(response);
        return;
      }
      // The query fails immediately if the leader is known but not yet connected.
      await pause(pausing, AGAIN_MS, pausing.signal);
    }
    isQuerying = false;
  };
  const stop = calls.onServing((serving) => {
    if (serving) void query();
  });
}
