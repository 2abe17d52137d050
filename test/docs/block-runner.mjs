// Runs the modules that its parent names, so that they share one import of the SDK. Like a program
// of its own, a module is finished when it leaves nothing that keeps the process alive.
import { once } from 'node:events';
import { pathToFileURL } from 'node:url';

process.on('message', async (file) => {
  process.channel.unref();
  // An error ends the process, and so does an `await` that can never finish.
  await import(pathToFileURL(file));
  await once(process, 'beforeExit');
  if (process.exitCode) return;
  process.channel.ref();
  process.send('finished');
});
