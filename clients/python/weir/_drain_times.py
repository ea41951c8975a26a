"""The limits of a drain without a given timeout."""

import math
import os

DRAIN_SECONDS = 20.0
# Covers the longest time for which a registry's clients cache a list by default.
LIST_SECONDS = 120.0


def limit_in_container(drain_timeout: float | None) -> float | None:
    """A pod or a container's main process cannot read its grace period, which a longer drain could exceed."""
    is_limited = "KUBERNETES_SERVICE_HOST" in os.environ or (_is_in_container() and 1 in (os.getpid(), os.getppid()))
    return DRAIN_SECONDS if drain_timeout is None and is_limited else drain_timeout


def max_outage_seconds() -> float:
    """An outage must not use up the 10 s after which Docker kills. Other drains wait for a restarting replica."""
    has_other_supervisor = "INVOCATION_ID" in os.environ or "KUBERNETES_SERVICE_HOST" in os.environ
    return 5.0 if _is_in_container() and not has_other_supervisor else math.inf


def _is_in_container() -> bool:
    return any(os.path.exists(path) for path in ("/.dockerenv", "/run/.containerenv"))
