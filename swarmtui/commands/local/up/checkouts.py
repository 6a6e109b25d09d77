"""Decides whether a new cluster uses the volumes that Docker Compose created under the project's name.

Several checkouts can have one name, and Compose's volumes do not say which of them they belong to. They go to one
cluster at most, and not to a checkout that is evidently a second one.
"""

import attrs

# A checkout that is this much younger than a volume was made while the project already had its data.
LATER_CHECKOUT_S = 60.0


@attrs.frozen(kw_only=True)
class Checkout:
    """What is known about a project directory and the volumes that Compose has created under the project's name."""

    are_volumes_taken: bool = False  # another cluster uses them
    compose_ran_here: bool = False  # a container of Compose's names this directory
    compose_ran_elsewhere: bool = False  # a container of Compose's names another directory, which still exists
    is_linked_worktree: bool = False  # it is a linked Git worktree, and the main worktree's project has the same name
    younger_than_volumes_s: float = 0.0  # how long after the newest of the volumes the directory was created


def gets_compose_volumes(checkout: Checkout) -> bool:
    if checkout.are_volumes_taken:
        return False
    if checkout.compose_ran_here:
        return True
    is_later = checkout.younger_than_volumes_s > LATER_CHECKOUT_S
    return not (checkout.compose_ran_elsewhere or checkout.is_linked_worktree or is_later)
