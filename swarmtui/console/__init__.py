"""The terminal console, for watching a cluster and injecting faults.

Data flows one way. A backend (`live/`) produces observations, which `feed` buffers until the next repaint. `model/`
folds them into an immutable snapshot. `panes/` draw the snapshot with the functions in `drawing/`, at the positions
that `arrangement` computes. `history/` rebuilds earlier snapshots, through which `story_player` plays the `stories/`.
It also keeps the managers' Raft steps, which `step_rows/` turns into rows and `raft_screen/` draws.
Keys (`keys/`) and the `:` line change the cluster only by running the same commands as the command line (`actions/`).

`state` holds all of this data, `app` is the Textual application and `cluster_screen` its main screen, which `painter`
repaints. The screen keeps the user's `navigation`, and tells its widgets the `facts` that they need besides the view;
no widget assigns another's fields. `modals/` has the dialogs, `share/` shows the screen in browsers, and `terminal/`
has the low-level code.

These words recur:
- the *host* is the process that runs the nodes of a local cluster and injects the faults;
- a *mark* (`Mark`) is the brief status update that each node streams;
- a node's *power* is the state of its process according to the host, such as running, paused or killed;
- a *banner* is a row of the pane "What happened", and a *card* is the box that shows one node;
- a *chip* is the coloured label on a manager's card with its value of the key that the user used last;
- an *ink* is the name of a style or, if it is an integer, the number of a service's colour;
- a *held* view is frozen at one moment, while the cluster keeps running.

Throughout the console:
- every state has a symbol, a label and a colour, and all colours come from the theme;
- an unresponsive node is shown as `?`, and as dead only after a report from the host or a refused connection;
- nothing blocks the event loop that handles keys;
- errors are shown with a next step, never as a traceback.
"""
