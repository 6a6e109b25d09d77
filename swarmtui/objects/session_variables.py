"""Names the variables that describe a session rather than a project. A change of one restarts no process.

Programs that also read credentials have no wildcard for their prefix: `CODEX_API_KEY` may be the application's own.
"""

import re

_PATTERNS = (
    # swarmtui and the tools that it calls
    r"(SWARMTUI|COMPOSE|BUILDKIT|BUILDX)_\w+|DOCKER_(CLI_HINTS|CONTEXT|BUILDKIT)|PYTEST_(CURRENT_TEST|VERSION|XDIST_\w+)",
    # shells, and the tools that hook into their prompt
    r"_\w*|(OLD)?PWD|SHLVL|SHELL|PS\d|PROMPT_COMMAND|HIST(FILE|SIZE|FILESIZE|CONTROL)|ZSH|ZDOTDIR|USER_ZDOTDIR",
    r"BASH_FUNC_.+|SHELL_SESSION_ID|(DIRENV|STARSHIP|ATUIN|P9K|FZF)_\w+",
    # logins and desktops
    r"SSH_(AUTH_SOCK|AGENT_PID|CLIENT|CONNECTION|TTY|ASKPASS)|GPG_(TTY|AGENT_INFO)|(XDG|DBUS|GNOME|XPC|WSL)_\w+|WSLENV",
    r"(WAYLAND_)?DISPLAY|XAUTHORITY|WINDOW(ID)?|SECURITYSESSIONID|COMMAND_MODE|MOTD_SHOWN",
    r"INVOCATION_ID|JOURNAL_STREAM|SYSTEMD_EXEC_PID|MANAGERPID(FDID)?|MEMORY_PRESSURE_(WATCH|WRITE)|TRIGGER_TIMER_\w+",
    r"LANG|LANGUAGE|LC_\w+|SUDO_\w+",
    # terminals
    r"TERM|TERMINFO(_DIRS)?|TERM_(PROGRAM|PROGRAM_VERSION|SESSION_ID|FEATURES)|TERMINAL_EMULATOR|COLUMNS|LINES|STY",
    r"(TMUX|ZELLIJ|ITERM|KITTY|WEZTERM|ALACRITTY|GHOSTTY|KONSOLE|VTE)(_\w+)?|WT_(SESSION|PROFILE_ID)",
    r"COLORTERM|COLORFGBG|(NO|FORCE)_COLOR|CLICOLOR(_FORCE)?|LS_?COLORS|COLOR",
    # pagers and editors
    r"(GIT_|GH_|MAN|SYSTEMD_|AWS_|BAT_|PSQL_)?PAGER|LESS(OPEN|CLOSE|CHARSET|HISTFILE|_TERMCAP_\w+)?",
    r"(GIT_|GIT_SEQUENCE_)?EDITOR|VISUAL|GIT_(ASKPASS|TERMINAL_PROMPT|MERGE_AUTOEDIT)|VSCODE_\w+|INSIDE_EMACS",
    r"NVIM|VIM|VIMRUNTIME|MYVIMRC|ZED_TERM|PYCHARM_HOSTED",
    # make, npm and uv, which run a project's scripts
    r"MAKE(FLAGS|LEVEL|OVERRIDES|_TERMOUT|_TERMERR)|MFLAGS",
    r"npm_(command|execpath|node_execpath|lifecycle_\w+|package_\w+|config_\w+)|INIT_CWD|NODE|PNPM_SCRIPT_SRC_DIR",
    r"UV|UV_RUN_RECURSION_DEPTH|VIRTUAL_ENV(_PROMPT|_DISABLE_PROMPT)?",
    # the steps of a CI job
    r"CI|GITHUB_(ACTION\w*|ENV|OUTPUT|PATH|STATE|STEP_SUMMARY)",
    # coding agents
    r"AI_AGENT|AGENT|CLAUDECODE|CLAUDE_CODE_(ENTRYPOINT|SSE_PORT|SESSION_ID)|CLAUDE_PROJECT_DIR",
    r"CURSOR_(AGENT|TRACE_ID)|CODEX_(CI|SANDBOX|SANDBOX_NETWORK_DISABLED|THREAD_ID|MANAGED_BY_NPM)",
    r"GEMINI_CLI(_NO_RELAUNCH)?|OPENCODE|CLINE_ACTIVE|COREPACK_ENABLE_AUTO_PIN|NoDefaultCurrentDirectoryInExePath",
    # Only the program that it leads to counts (`agent.task.programs`).
    r"PATH",
)
_SESSION_VARIABLE = re.compile("|".join(_PATTERNS))


def is_session_variable(name: str) -> bool:
    return _SESSION_VARIABLE.fullmatch(name) is not None
