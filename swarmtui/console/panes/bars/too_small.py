"""Shows the cluster's state and the required size when the window is smaller than 60x16."""

from swarmtui.console.drawing.ink import Line, Pen, fit_to_width
from swarmtui.console.panes.bars.badge import health_badge
from swarmtui.console.panes.base.line_widget import LineWidget
from swarmtui.console.view import View

WIDTH_MIN = 60
HEIGHT_MIN = 16


class TooSmall(LineWidget):
    """Replaces all other widgets while the window is too small."""

    def draw(self, view: View, width: int, height: int) -> list[Line]:
        leader = view.snapshot.leadership
        first = Pen(width).write(*health_badge(view.snapshot, any_node_responds=view.any_node_responds))
        if len(view.snapshot.managers) > 1:
            first.write(f" {leader.name} t{leader.term}" if leader.name else " no leader")
        size = self.app.size
        text = f"make the window {WIDTH_MIN}x{HEIGHT_MIN} or larger (now {size.width}x{size.height})"
        lines = [first.line()]
        while text and len(lines) < height:
            last_space = text.rfind(" ", 0, width + 1)
            if len(text) <= width:
                cut = len(text)
            elif last_space >= 0:
                cut = last_space
            else:
                cut = width
            lines.append(((fit_to_width(text[:cut], width), "quiet"),))
            text = text[cut:].lstrip()
        return lines
