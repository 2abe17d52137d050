import { once } from 'node:events';
import { connect } from '@cashe/client';
import { createSessionStore } from '@cashe/client/express-session';
import express from 'express';
import session from 'express-session';

const store = createSessionStore(session, connect({ lazy: true, timeoutMs: 100_000 }));
const cookie = { maxAge: 3_600_000 };
const app = express();
app.use(session({ store, cookie, secret: 'test', resave: false, saveUninitialized: false }));
app.get('/login', (request, response) => {
  request.session.regenerate(() => {
    request.session.visits = 0;
    response.json(request.sessionID);
  });
});
app.get('/visit', ({ session }, response) => response.json(++session.visits));
app.get('/age', ({ session }, response) => response.json(session.cookie.maxAge));
app.get('/remember', ({ session }, response) => {
  session.cookie.maxAge = 10 * cookie.maxAge;
  response.json(true);
});
app.get('/logout', ({ session }, response) => session.destroy(() => response.json(true)));
app.get('/slow-visit', async ({ session }, response) => {
  response.flushHeaders();
  await once(app, 'resume');
  response.end(`${++session.visits}`);
});
app.get('/slow-read', async ({ query, session }, response) => {
  response.flushHeaders();
  await once(app, 'resume');
  if (query.step === 'remember') session.cookie.maxAge = 20 * cookie.maxAge;
  if (query.step === 'save') session.save(() => response.end());
  else response.end();
});
app.get('/redirect', ({ session }, response) => {
  session.visits = (session.visits ?? 0) + 1;
  response.redirect('/visit');
});
app.get('/too-large', ({ query, session }, response) => {
  session.cart = 'x'.repeat(2 ** 20);
  if (query.step === 'save') session.save((error) => response.status(503).json(error.code));
  else response.redirect('/visit');
});
app.get('/resume', (_, response) => response.json(app.emit('resume')));
app.listen(process.env.PORT, '127.0.0.1');
