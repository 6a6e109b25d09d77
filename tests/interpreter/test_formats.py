"""The exact output of tables, JSON, plain text and templates."""

import pytest

from swarmtui.commands.framework.errors import WrongUsage
from swarmtui.commands.framework.output import Column, Listing, Row
from swarmtui.interpreter.formats import InvalidFormat, cell_width, listing_lines, parse_format, table_lines

LISTING = Listing(
    (
        Column("ID", "ID"),
        Column("HOSTNAME", "Hostname"),
        Column("STATUS", "Status"),
        Column("MANAGER STATUS", "ManagerStatus"),
    ),
    [
        Row(
            {"ID": "a" * 25, "Hostname": "n1", "Status": "Ready", "ManagerStatus": "Leader", "Self": True},
            {"ID": "a" * 25 + " *"},
        ),
        Row({"ID": "b" * 25, "Hostname": "worker-1", "Status": "Down", "ManagerStatus": "", "Self": False}),
    ],
)


def lines(form: str | None, *, quiet: bool = False, width: int | None = None) -> list[str]:
    return listing_lines(LISTING, parse_format(form), quiet=quiet, width=width)


def test_a_table_has_dockers_spacing():
    assert lines(None) == [
        "ID                            HOSTNAME   STATUS    MANAGER STATUS",
        "aaaaaaaaaaaaaaaaaaaaaaaaa *   n1         Ready     Leader",
        "bbbbbbbbbbbbbbbbbbbbbbbbb     worker-1   Down",
    ]


def test_json_is_one_object_a_line():
    assert lines("json")[0] == (
        '{"ID":"aaaaaaaaaaaaaaaaaaaaaaaaa","Hostname":"n1","Status":"Ready","ManagerStatus":"Leader","Self":true}'
    )
    assert len(lines("json")) == 2


def test_plain_is_tab_separated_without_headings():
    assert lines("plain") == ["a" * 25 + " *\tn1\tReady\tLeader", "b" * 25 + "\tworker-1\tDown"]


def test_quiet_shows_ids_alone():
    assert lines(None, quiet=True) == ["a" * 25, "b" * 25]


@pytest.mark.parametrize(
    ("template", "first"),
    [
        ("{{.Hostname}}", "n1"),
        ("{{ .Hostname }}: {{.Status}}", "n1: Ready"),
        (r"{{.Hostname}}\t{{.Self}}", "n1\ttrue"),
        ("x{{.Hostname}}y{{.Hostname}}", "xn1yn1"),
        ("{{json .Hostname}} {{json .Self}}", '"n1" true'),
        (
            "{{json .}}",
            '{"ID":"aaaaaaaaaaaaaaaaaaaaaaaaa","Hostname":"n1","Status":"Ready","ManagerStatus":"Leader","Self":true}',
        ),
    ],
)
def test_templates_fill_fields(template, first):
    assert lines(template)[0] == first


def test_a_template_under_table_has_headings():
    assert lines(r"table {{.Hostname}}\t{{.ManagerStatus}}") == [
        "HOSTNAME   MANAGER STATUS",
        "n1         Leader",
        "worker-1",
    ]


@pytest.mark.parametrize(
    "form",
    ["{{range .}}", "{{.Name | upper}}", "{{json}}", "{{ . }}", "{{if .Self}}x{{end}}", "{{}}", "{{.a", "x", "TABLE"],
)
def test_unsupported_template_syntax_is_refused(form):
    with pytest.raises(InvalidFormat):
        parse_format(form)


def test_an_unknown_field_lists_the_available_ones():
    with pytest.raises(WrongUsage, match=r"unknown field \.Name; available: ID, Hostname"):
        lines("{{.Name}}")
    assert listing_lines(Listing(LISTING.columns, []), parse_format("{{.Name}}"), quiet=False, width=None) == []


def test_templates_render_nested_fields_and_every_json_type():
    listing = Listing((), [Row({"Spec": {"Name": "web", "Labels": {"a": "ü"}}, "PID": None, "N": 3, "L": [1, 2]})])
    for template, text in (
        ("{{.Spec.Name}}", "web"),
        ("{{.Spec.Labels}}", '{"a":"ü"}'),
        ("[{{.PID}}]", "[]"),
        ("{{.N}}{{.L}}", "3[1,2]"),
    ):
        assert listing_lines(listing, parse_format(template), quiet=False, width=None) == [text]
    with pytest.raises(WrongUsage, match=r"unknown field \.N\.x; available: none, it is a plain value"):
        listing_lines(listing, parse_format("{{.N.x}}"), quiet=False, width=None)
    with pytest.raises(WrongUsage, match=r"unknown field \.L\.x; available: none, it is a list"):
        listing_lines(listing, parse_format("{{.L.x}}"), quiet=False, width=None)


def test_a_narrow_terminal_truncates_only_shrinkable_columns():
    columns = (Column("NAME", "Name"), Column("ERROR", "Error", shrinks=True), Column("PORTS", "Ports"))
    listing = Listing(columns, [Row({"Name": "web.1", "Error": "x" * 60, "Ports": ""})])
    _, line = listing_lines(listing, parse_format(None), quiet=False, width=50)
    assert len(line) <= 50
    assert "xxx…" in line
    assert listing_lines(listing, parse_format(None), quiet=False, width=None)[1].count("x") == 60
    # A column keeps at least eight cells.
    assert len(listing_lines(listing, parse_format(None), quiet=False, width=5)[1]) < 30


def test_wide_and_control_characters_keep_the_columns():
    assert cell_width("日本") == 4
    assert cell_width("e\u0301") == 1
    assert cell_width("👍🏽") == cell_width("👨\u200d👩\u200d👧") == 2
    rows = table_lines([["日本語日本語", "x"], ["a", "y"]], (), None)
    assert rows[0].index("x") + 6 == rows[1].index("y")
    listing = Listing((Column("V", "v"),), [Row({"v": "a\x1b[31m\nb"})])
    assert listing_lines(listing, parse_format(None), quiet=False, width=None)[1] == "a b"
