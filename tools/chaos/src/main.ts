/** Entry point of `npm run chaos`. Loads only the code of the selected subcommand. */
import { runSubcommand } from '@cashe/bench';

await runSubcommand(process.argv.slice(2), () => import('./run/main.js'), {
  fuzz: () => import('./fuzz/main.js'),
  delay: () => import('./delay/main.js'),
  resize: () => import('./resize/main.js'),
  soak: () => import('./soak/main.js'),
});
