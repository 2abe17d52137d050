/**
 * The result of trying to serve a read. After `waiting` it is tried again in the next loop
 * iteration. After `unloggedExpiry` it is tried again once the log has reached the view's time.
 */
export type Attempt = 'served' | 'waiting' | 'unloggedExpiry';
