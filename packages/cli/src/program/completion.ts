/** `cashe completion`: shell completion scripts, generated from the command definitions. */
import { Argument, type Command } from 'commander';

/** The completions that are available after a command or subcommand, such as `cashe access`. */
interface Level {
  /** For example `cashe access token`. */
  readonly path: string;
  /** Subcommands, or the choices of an argument. */
  readonly words: readonly string[];
  readonly flags: readonly string[];
  /** Flags that take the next word as their value. */
  readonly valueFlags: readonly string[];
}

const generators = { bash: bashScript, zsh: zshScript, fish: fishScript };

const installation = `
Enable it with:
  bash   source <(cashe completion bash)     in ~/.bashrc
  zsh    source <(cashe completion zsh)      in ~/.zshrc, after compinit
  fish   cashe completion fish > ~/.config/fish/completions/cashe.fish`;

export function addCompletionCommand(program: Command): void {
  program
    .command('completion')
    .description('print a completion script for bash, zsh or fish')
    .addArgument(new Argument('<shell>').choices(Object.keys(generators)))
    .addHelpText('after', installation)
    .action((shell: keyof typeof generators) => {
      program.configureOutput().writeOut?.(generators[shell](levelsOf(program, program.name())));
    });
}

function levelsOf(command: Command, path: string): Level[] {
  const help = command.createHelp();
  const subcommands = help.visibleCommands(command).filter((one) => one.name() !== 'help');
  // Without a command, `cashe` takes the flags of `serve`.
  const owners = [command, ...subcommands.filter((one) => one.name() === 'serve')];
  const options = owners.flatMap((owner) => help.visibleOptions(owner));
  const choices = command.registeredArguments.flatMap(({ argChoices }) => argChoices ?? []);
  const level = {
    path,
    words: [...subcommands.map((one) => one.name()), ...choices],
    flags: [...new Set(options.flatMap(({ long }) => long ?? []))],
    valueFlags: options.filter(({ required }) => required).flatMap(({ long }) => long ?? []),
  };
  return [level, ...subcommands.flatMap((one) => levelsOf(one, `${path} ${one.name()}`))];
}

/**
 * Generates a shell function, valid in both bash and zsh, that sets the lists of words and flags
 * for a command path.
 */
function lookupFunction(levels: readonly Level[]): string {
  const cases = levels.map(
    ({ path, words, flags, valueFlags }) => `    '${path}')
      cashe_words='${words.join(' ')}'
      cashe_flags='${flags.join(' ')}'
      cashe_value_flags='${valueFlags.join(' ')}' ;;\n`,
  );
  return `_cashe_lookup() {\n  case "$1" in\n${cases.join('')}    *) return 1 ;;\n  esac\n}\n`;
}

function bashScript(levels: readonly Level[]): string {
  return `${lookupFunction(levels)}
_cashe() {
  local cashe_words cashe_flags cashe_value_flags word found=cashe
  local current=\${COMP_WORDS[COMP_CWORD]} previous=\${COMP_WORDS[COMP_CWORD-1]}
  _cashe_lookup cashe
  for word in "\${COMP_WORDS[@]:1:COMP_CWORD-1}"; do
    _cashe_lookup "$found $word" && found="$found $word"
  done
  COMPREPLY=()
  if [[ $previous == = || " $cashe_value_flags " == *" $previous "* ]]; then return; fi
  if [[ $current == -* ]]; then cashe_words=$cashe_flags; fi
  COMPREPLY=($(compgen -W "$cashe_words" -- "$current"))
}
complete -o default -F _cashe cashe
`;
}

function zshScript(levels: readonly Level[]): string {
  return `#compdef cashe
${lookupFunction(levels)}
_cashe() {
  local cashe_words cashe_flags cashe_value_flags word found=cashe
  _cashe_lookup cashe
  for word in "\${(@)words[2,CURRENT-1]}"; do
    _cashe_lookup "$found $word" && found="$found $word"
  done
  if [[ " $cashe_value_flags " == *" \${words[CURRENT-1]} "* ]] || compset -P '--*='; then
    _files
  elif [[ $PREFIX == -* ]]; then
    compadd -- \${=cashe_flags}
  else
    compadd -- \${=cashe_words} || _files
  fi
}
# Loaded from $fpath, this file is the body of the completion function itself.
if [[ $funcstack[1] == _cashe ]]; then _cashe "$@"; else compdef _cashe cashe; fi
`;
}

function fishScript(levels: readonly Level[]): string {
  const lines = levels.flatMap(({ path, words, flags, valueFlags }) => {
    const complete = `complete -c cashe -n '__cashe_at "${path}"'`;
    return [
      ...(words.length === 0 ? [] : [`${complete} -f -a '${words.join(' ')}'`]),
      ...flags.map(
        (flag) => `${complete} -l ${flag.slice(2)}${valueFlags.includes(flag) ? ' -r' : ''}`,
      ),
    ];
  });
  return `function __cashe_at
  set -l paths ${levels.map(({ path }) => `'${path}'`).join(' ')}
  set -l found cashe
  for word in (commandline -opc)[2..-1]
    contains -- "$found $word" $paths; and set found "$found $word"
  end
  test "$found" = "$argv[1]"
end
${lines.join('\n')}
`;
}
