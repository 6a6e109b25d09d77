"""`completion`: prints a shell completion script, which calls `swarmtui __complete` (`interpreter.completion`)."""

from collections.abc import Mapping

from swarmtui.commands.framework.command import Arguments, Command, Needs, positional
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.output import Line

BASH = r"""_swarmtui() {
    local line word program=$1
    [[ $program == "~/"* ]] && program=$HOME/${program:2}
    COMPREPLY=()
    while IFS= read -r line; do
        word=${line%%$'\t'*}
        case $word in
            "") compopt -o default 2>/dev/null; continue ;;
            *=) compopt -o nospace 2>/dev/null ;;
        esac
        case ${COMP_WORDS[COMP_CWORD]} in  # an open quote
            \'*) ;;
            \"*) [[ $word == *[\\\$\`\"]* ]] && continue ;;
            *) printf -v word %q "$word" ;;
        esac
        COMPREPLY+=("$word")
    done < <("$program" __complete bash "${COMP_LINE:0:COMP_POINT}" 2>/dev/null)
}
complete -F _swarmtui swarmtui"""

ZSH = r"""#compdef swarmtui
_swarmtui() {
    local line word program=${(Q)words[1]}
    local -a plain plain_texts open
    [[ $program == "~/"* ]] && program=$HOME/${program:2}
    for line in "${(@f)$("$program" __complete zsh "${(@Q)words[2,CURRENT-1]}" "${(Q)PREFIX}" 2>/dev/null)}"; do
        word=${line%%$'\t'*}
        case $line in
            "") ;;
            $'\t'*) _files ;;
            *=$'\t'*) open+=("$word") ;;
            *) plain+=("$word"); plain_texts+=("$word  ${line#*$'\t'}") ;;
        esac
    done
    compadd -S "" -a open
    compadd -l -d plain_texts -a plain
}
if [[ $funcstack[1] == _swarmtui ]]; then  # zsh has found this file in $fpath, at the first Tab
    _swarmtui
else
    (( $+functions[compdef] )) || { autoload -Uz compinit && compinit }
    compdef _swarmtui swarmtui
fi"""

FISH = r"""function __swarmtui_complete
    set -l words (commandline -opc)
    set -l program (string replace '~/' "$HOME/" -- $words[1])
    type -q $program; or return
    set -l begun (string unescape -- (commandline -ct)); or set begun ""
    for line in ($program __complete fish $words[2..-1] $begun 2>/dev/null)
        if string match -q \t'*' -- $line
            __fish_complete_path (commandline -ct)
        else
            echo $line
        end
    end
end
complete -c swarmtui -f -a '(__swarmtui_complete)'"""

SCRIPTS: Mapping[str, str] = {"bash": BASH, "zsh": ZSH, "fish": FISH}


def parse_shell(text: str) -> str:
    if text not in SCRIPTS:
        raise ValueError(f"unknown shell {text!r}: expected one of {', '.join(SCRIPTS)}")
    return text


async def run_completion(context: Context, arguments: Arguments) -> None:
    context.out.show(Line(SCRIPTS[arguments.get_text("shell")], "Script"))


COMMANDS: tuple[Command, ...] = (
    Command(
        name=("completion",),
        summary="Print a shell completion script",
        detail="The script completes commands, options and the names in the running cluster. Add it to ~/.bashrc, "
        "~/.zshrc or ~/.config/fish/completions/swarmtui.fish.",
        parameters=(positional("shell", reader=parse_shell, metavar="|".join(SCRIPTS)),),
        run=run_completion,
        needs=Needs.NOTHING,
        in_console=False,
    ),
)
