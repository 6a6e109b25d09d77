"""When an anonymous volume inside a bind mount is renewed."""

import attrs
import pytest

from swarmtui.datadir.markers.filled_volumes import FilledVolume, next_volume

LAST = FilledVolume(token="last", requested_token="", image_id="old", period="first")


@pytest.mark.parametrize(
    ("image", "period", "requested", "token"),
    [
        ("old", "first", "", "last"),
        ("new", "first", "", "last"),  # as in Compose, a build alone keeps it
        ("old", "second", "", "last"),
        ("new", "second", "", "fresh"),
        ("new", "second", "by-option", "by-option"),
    ],
)
def test_only_a_new_image_after_down_or_the_option_renews_it(image, period, requested, token):
    assert next_volume(LAST, FilledVolume(requested, requested, image, period), "fresh").token == token


def test_an_image_that_was_built_before_down_renews_it_afterwards():
    wanted = FilledVolume("", "", "new", "first")
    kept = next_volume(LAST, wanted, "unused")
    assert next_volume(kept, attrs.evolve(wanted, period="second"), "fresh").token == "fresh"


def test_a_volume_from_before_the_record_is_kept():
    assert next_volume(None, FilledVolume("", "", "new", "second"), "fresh").token == ""
