// Runs the `cashe` commands that its parent sends, because starting one takes longer than its work.
import { runHere } from '../../dist/main.js';

// Only the commands themselves can now make a file private.
process.umask(0);
process.on('message', async ({ cwd, args }) => {
  let [stdout, stderr] = ['', ''];
  process.chdir(cwd);
  const status = await runHere(args, {
    async write(text) {
      stdout += text;
    },
    printError(line) {
      stderr += `${line}\n`;
    },
  });
  process.send({ status, stdout, stderr });
});
