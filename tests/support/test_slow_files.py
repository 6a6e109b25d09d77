"""Only a file whose tests are all deselected is left out of the collection."""

import pytest

from tests.support.slow_files import DEFAULT_SELECTION, has_no_default_tests


@pytest.mark.parametrize(
    ("source", "is_left_out"),
    [
        ("pytestmark = pytest.mark.slow\n", True),
        ("pytestmark = pytest.mark.release\n", True),
        ("pytestmark = [pytest.mark.cluster, pytest.mark.soak]  # why\n", True),
        ("pytestmark = [\n    pytest.mark.cluster,\n    pytest.mark.slow,\n]\n", True),
        ("pytestmark = [pytest.mark.cluster]\nOTHERS = [\n    pytest.mark.slow,\n]\n", False),
        ("pytestmark = pytest.mark.slow if IS_LARGE else []\n", False),
        ("pytestmark = pytest.mark.skipif(\n    True,\n)\n", False),
        ("@pytest.mark.slow\ndef test_large(): ...\n", False),
    ],
)
def test_only_an_unconditional_mark_of_the_whole_file_counts(source, is_left_out):
    assert has_no_default_tests(source) == is_left_out


def test_the_selection_is_the_projects_default(pytestconfig):
    assert DEFAULT_SELECTION in pytestconfig.getini("addopts")
